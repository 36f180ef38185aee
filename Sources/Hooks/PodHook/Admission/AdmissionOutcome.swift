/// The result of an admission. The raw value appears in logs and as the `outcome` metric label.
package enum AdmissionOutcome: String, CaseIterable, Sendable {
  /// The request does not create a Pod with this hook's annotation.
  case notGuarded = "not_guarded"
  case granted
  /// Admitted without a lock or permit, to wait for one (`policy: wait`).
  case waiting
  /// The API server called the webhook again for a Pod that already has the sidecar and its claim.
  case reinvoked
  case dryRun = "dry_run"
  case invalidKey = "invalid_key"
  case invalidLength = "invalid_length"
  case invalidExpiration = "invalid_expiration"
  case invalidPolicy = "invalid_policy"
  /// The Pod cannot be read unambiguously, or the request has no namespace.
  case ambiguous
  /// Windows Pods are not supported.
  case windows
  /// Another Pod holds the lock.
  case taken
  /// No permit is free.
  case exhausted
  /// The other hook uses the same keys in the same store.
  case misconfigured
  case storeUnavailable = "store_unavailable"

  package var isAllowed: Bool {
    switch self {
    case .notGuarded, .granted, .waiting, .reinvoked, .dryRun: true
    default: false
    }
  }
}
