package import Coordination
package import Core
package import PodContract
package import PodInjection

/// Acquires locks or semaphore permits in the store for Pods during admission.
///
/// A Pod has no UID at admission, so the webhook acquires a *claim*: a lock or permit that the
/// Pod's sidecar later takes over and binds to the UID. A claim that is never taken over expires.
///
/// Deadlines are on the stores' `TimeSource`. Methods throw a ``ClaimError`` if the store cannot
/// decide.
package protocol ClaimProvider: Sendable {
  /// The stores that must be running and healthy.
  var stores: [any CoordinationStore] { get }
  var annotationRules: PodAnnotations.Rules { get }

  /// Acquires a claim for `holder`.
  func acquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult

  /// Returns what `acquire` would return now, without changing the store.
  func dryRunAcquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult

  /// The holder of a claim that no sidecar has taken over; `nil` if there is no such claim.
  func pendingHolder(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws -> Holder?

  /// All claims on `key` that no sidecar has taken over, with their holders.
  func pendingClaims(_ key: NamespacedKey, deadline: Duration) async throws -> [Token: Holder]

  /// Releases a claim, unless a sidecar has taken it over. The store decides that atomically.
  ///
  /// - Returns: False if there was nothing to release.
  func release(_ key: NamespacedKey, token: Token, deadline: Duration) async throws -> Bool

  /// Releases a claim without waiting for the store.
  func releaseInBackground(_ key: NamespacedKey, token: Token)

  /// What the sidecar of a Pod with these annotations holds.
  func terms(for annotations: PodAnnotations) -> SidecarSettings.Terms

  /// The admission warnings about valid annotations.
  func warnings(for annotations: PodAnnotations) -> [String]

  /// The warnings about annotations that differ from those of the key's present Pods. There are none
  /// if the store cannot tell.
  func disagreements(
    _ key: NamespacedKey, _ annotations: PodAnnotations, deadline: Duration
  ) async -> [String]

  /// Notes that a Pod waits for `key` without having asked the store.
  func didQueue(_ key: NamespacedKey)
}

/// The result of trying to acquire a claim.
package enum ClaimResult: Sendable {
  /// The fencing token increases with each acquisition of a lock. Permits have none.
  case granted(Token, fencingToken: UInt64?)
  /// The lock is held or no permit is free. The string is the message for the user.
  /// `mayHaveClaims` is false if the response shows that every holder is a Pod's sidecar.
  case refused(AdmissionOutcome, String, mayHaveClaims: Bool)

  /// The token in responses to dry runs. It is never stored.
  static let placeholder = Token(String(repeating: "0", count: 32))
}

/// An error that prevents an admission decision.
package protocol ClaimError: Error, CustomStringConvertible {
  var outcome: AdmissionOutcome { get }
}

extension FairShare.Throttled: ClaimError {
  package var outcome: AdmissionOutcome { .throttled }
}

extension StoreError: ClaimError {
  package var outcome: AdmissionOutcome {
    if case .namespaceFull = kind { .throttled } else { .storeUnavailable }
  }
}
