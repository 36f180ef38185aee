import Core

/// What the sidecar's readiness probe asks for in a rollout, where a Ready Pod makes Kubernetes end an old one.
struct ReadinessCheck: Sendable {
  private static let interval = Duration.milliseconds(50)
  /// A probe that waits for the start makes the next one unnecessary.
  private static let timeout = Duration.milliseconds(1900)

  let status: SidecarStatus
  let supervisors: any SupervisorLink
  let store: any SidecarStore
  let time: any TimeSource
  private let hasReachedStore = Observed(false)

  /// Returns whether the applications of these containers run, and have outlasted their start. The kubelet counts a
  /// container without a readiness probe as ready until it has noticed a crash. This can take two seconds.
  func areRunning(_ containers: [String]) async -> Bool {
    let start = time.now
    do {
      while !containers.allSatisfy(supervisors.hasSettled(container:)) {
        guard time.now < start + Self.timeout else { return false }
        if status.grant(at: time.now) == nil {
          try await time.withDeadline(start + Self.timeout) {
            try await status.waitForGrant(validAt: time.now, after: nil)
          }
        }
        try await time.sleep(for: Self.interval)
      }
    } catch {
      return false
    }
    return true
  }

  /// Returns whether the store has ever responded to this sidecar. This can take two seconds.
  func canReachStore() async -> Bool {
    if hasReachedStore.current { return true }
    guard (try? await store.demand(deadline: time.now + .seconds(2))) != nil else { return false }
    hasReachedStore.update { $0 = true }
    return true
  }
}
