import Coordination
import Core
import PodContract
import PodInjection

/// Runs each store operation of another provider in its namespace's fair share of the store, so that
/// a flood of admissions or dry runs delays only that namespace.
struct FairClaimProvider: ClaimProvider {
  let base: any ClaimProvider
  let share: FairShare

  var stores: [any CoordinationStore] { base.stores }
  var annotationRules: PodAnnotations.Rules { base.annotationRules }

  func acquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    try await share.run(for: holder.namespace ?? key.namespace, deadline: deadline) {
      try await base.acquire(key, annotations, for: holder, deadline: deadline)
    }
  }

  func dryRunAcquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    try await share.run(for: holder.namespace ?? key.namespace, deadline: deadline) {
      try await base.dryRunAcquire(key, annotations, for: holder, deadline: deadline)
    }
  }

  func pendingHolder(_ key: NamespacedKey, token: Token, deadline: Duration) async throws -> Holder?
  {
    try await share.run(for: key.namespace, deadline: deadline) {
      try await base.pendingHolder(key, token: token, deadline: deadline)
    }
  }

  func pendingClaims(_ key: NamespacedKey, deadline: Duration) async throws -> [Token: Holder] {
    try await share.run(for: key.namespace, deadline: deadline) {
      try await base.pendingClaims(key, deadline: deadline)
    }
  }

  func release(_ key: NamespacedKey, token: Token, deadline: Duration) async throws -> Bool {
    try await share.run(for: key.namespace, deadline: deadline) {
      try await base.release(key, token: token, deadline: deadline)
    }
  }

  func releaseInBackground(_ key: NamespacedKey, token: Token) {
    base.releaseInBackground(key, token: token)
  }

  func terms(for annotations: PodAnnotations) -> SidecarSettings.Terms {
    base.terms(for: annotations)
  }

  func warnings(for annotations: PodAnnotations) -> [String] { base.warnings(for: annotations) }

  func disagreements(
    _ key: NamespacedKey, _ annotations: PodAnnotations, deadline: Duration
  ) async -> [String] {
    // Only a Pod's own length can disagree, so nothing else needs a slot.
    guard annotationRules.length != nil, !annotations.isLengthFixed else { return [] }
    let warnings = try? await share.run(for: key.namespace, deadline: deadline) {
      await base.disagreements(key, annotations, deadline: deadline)
    }
    return warnings ?? []
  }

  func didQueue(_ key: NamespacedKey) { base.didQueue(key) }
}
