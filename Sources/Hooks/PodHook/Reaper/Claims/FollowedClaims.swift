import Coordination

/// Claims that ``ClaimedPods`` looks after once they are granted.
struct FollowedClaims: Claims {
  let claims: any Claims
  let pods: ClaimedPods

  var stores: [any CoordinationStore] { claims.stores }
  var annotationRules: PodAnnotations.Rules { claims.annotationRules }

  func take(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimAnswer {
    let answer = try await claims.take(key, annotations, for: holder, deadline: deadline)
    if case .granted(let token, _) = answer { pods.follow(key, token) }
    return answer
  }

  func rehearse(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimAnswer {
    try await claims.rehearse(key, annotations, for: holder, deadline: deadline)
  }

  func claimant(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws -> Holder? {
    try await claims.claimant(key, token: token, deadline: deadline)
  }

  func giveBack(_ key: NamespacedKey, token: Token) { claims.giveBack(key, token: token) }

  func sidecarTerms(_ annotations: PodAnnotations, otherContainers: Int) -> SidecarTerms {
    claims.sidecarTerms(annotations, otherContainers: otherContainers)
  }
}
