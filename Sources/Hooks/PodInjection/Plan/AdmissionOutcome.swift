package import PodContract

/// The result of a Pod's admission by the lock or semaphore webhook. The raw value appears in logs
/// and as the `outcome` metric label.
package enum AdmissionOutcome: String, CaseIterable, Sendable {
  /// The request does not create a Pod with this hook's annotation.
  case notGuarded = "not_guarded"
  case granted
  /// Nothing was free, so the Pod is created and its sidecar waits (`policy: wait`).
  case waiting
  /// The API server called the webhook again for a Pod that already has its sidecar.
  case reinvoked
  case dryRun = "dry_run"
  case invalidKey = "invalid_key"
  case invalidLength = "invalid_length"
  case invalidExpiration = "invalid_expiration"
  case invalidPolicy = "invalid_policy"
  /// `image-commands` is malformed.
  case invalidAnnotation = "invalid_annotation"
  /// `standby` is malformed, or the Pod could not be Ready while it waits.
  case invalidStandby = "invalid_standby"
  /// The Pod cannot run under the supervisor, for example because a command is unknown.
  case cannotFence = "cannot_fence"
  /// The Pod cannot be read unambiguously, or the request has no namespace.
  case ambiguous
  /// The Pod is a copy of an admitted one, as from `kubectl debug`.
  case copied
  /// Windows Pods are not supported.
  case windows
  /// Another Pod holds the lock.
  case taken
  /// No permit is free.
  case exhausted
  /// The Pod's Job has given way in the queue, and waits for its next turn.
  case requeued
  /// The lock and semaphore webhooks use the same keys in the same store.
  case misconfigured
  /// The namespace has too many requests in progress, or stores as much as it may.
  case throttled
  case storeUnavailable = "store_unavailable"

  /// The outcome of a refusal because the key is in use.
  package static func nothingFree(of resource: ResourceKind) -> Self {
    resource == .lock ? .taken : .exhausted
  }

  /// Whether the API server may create the Pod.
  package var isAllowed: Bool {
    switch self {
    case .notGuarded, .granted, .waiting, .reinvoked, .dryRun: true
    default: false
    }
  }
}
