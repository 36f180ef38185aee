import Core

/// What the sidecar's readiness probe asks for in a rollout, where a Ready Pod makes Kubernetes end an old one.
struct ReadinessCheck: Sendable {
  /// How long applications must run without a break.
  private static let settlingTime = Duration.seconds(1)
  /// The kubelet needs longer than this to restart a container.
  private static let interval = Duration.milliseconds(50)
  /// A probe that waits for the start makes the next one unnecessary.
  private static let startTimeout = Duration.milliseconds(900)

  let status: SidecarStatus
  let supervisors: any SupervisorLink
  let store: any SidecarStore
  let time: any TimeSource
  private let hasSettled = Observed(false)
  private let hasReachedStore = Observed(false)

  /// Returns whether the applications of these containers run, and have done so for a second. The kubelet counts a
  /// container without a readiness probe as ready until it has noticed a crash. This can take two seconds.
  func areRunning(_ containers: [String]) async -> Bool {
    func isRunning() -> Bool { containers.allSatisfy(supervisors.isRunning(container:)) }
    if hasSettled.current, isRunning() { return true }
    hasSettled.update { $0 = false }
    do {
      let start = time.now
      if status.grant(at: start) == nil {
        try await time.withDeadline(start + Self.startTimeout) {
          try await status.waitForGrant(validAt: start, after: nil)
        }
      }
      while !isRunning() {
        guard time.now < start + Self.startTimeout else { return false }
        try await time.sleep(for: Self.interval)
      }
      let end = time.now + Self.settlingTime
      while time.now < end {
        try await time.sleep(for: Self.interval)
        guard isRunning() else { return false }
      }
    } catch {
      return false
    }
    hasSettled.update { $0 = true }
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
