import Core

/// Has the key held only while a Pod's guarded init containers need it. In between, the sidecar sends no request.
///
/// A *turn* begins when a supervisor waits. It ends when the last of those containers has succeeded, or any has
/// failed. The supervisors alone keep a container from running without the key, so a turn that begins late or ends
/// early costs only time.
struct InitTurns: Sendable {
  /// How long a turn waits for the next container, whose image may be missing.
  static let pauseLimit = Duration.seconds(60)
  /// This delay is part of each start, and of each handover.
  static let interval = Duration.milliseconds(100)
  /// Once the Pod has started, only a container that the kubelet starts again can wait.
  static let idleInterval = Duration.seconds(1)

  private let supervisors: any SupervisorLink
  private let time: any TimeSource
  private let isOpen: Observed<Bool>

  init(supervisors: any SupervisorLink, time: any TimeSource) {
    self.supervisors = supervisors
    self.time = time
    // An earlier sidecar can have ended during a turn.
    let wasAcquired = if case .acquired = supervisors.history { true } else { false }
    isOpen = Observed(wasAcquired || supervisors.grant != nil)
  }

  /// Whether the store may have a grant or a waiter of this Pod.
  var hasTurn: Bool { isOpen.current }

  /// A supervisor reports that it runs before it stops reporting that it waits, so this reads in the other order.
  private var isNeeded: Bool {
    supervisors.hasWaitingApplication || supervisors.hasRunningApplication
  }

  /// Runs `hold` during each turn, and `release` after it. Ends only by throwing.
  func run(_ hold: @escaping @Sendable () async throws -> Void, release: () async -> Void)
    async throws
  {
    var startsUntil = time.now + Self.pauseLimit
    while true {
      while !hasTurn, !isNeeded {
        try await time.sleep(for: time.now < startsUntil ? Self.interval : Self.idleInterval)
      }
      isOpen.update { $0 = true }
      // A container can start while the renewals end.
      repeat {
        try await withThrowingTaskGroup(of: Void.self) { group in
          defer { group.cancelAll() }
          group.addTask { try await hold() }
          group.addTask { try await waitForEnd() }
          try await group.next()
        }
        try Task.checkCancellation()
      } while isNeeded
      await release()
      try Task.checkCancellation()
      isOpen.update { $0 = false }
      startsUntil = time.now
    }
  }

  private func waitForEnd() async throws {
    var neededAt = time.now
    while true {
      try await time.sleep(for: Self.interval)
      if isNeeded {
        neededAt = time.now
      } else if !supervisors.awaitsNextContainer || time.now - neededAt >= Self.pauseLimit {
        return
      }
    }
  }
}
