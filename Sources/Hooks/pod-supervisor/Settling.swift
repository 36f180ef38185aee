import GrantFile

/// Decides when an application has outlasted its start, after which its Pod may become Ready in a rollout.
///
/// One that has come to rest needs half a second, and one that is busy a whole one. A container that is short of
/// CPU time can need longer than that to crash at once, so a busy application must also have had some.
struct Settling {
  private static let restTime = Duration.milliseconds(500)
  private static let busyTime = Duration.seconds(1)
  private static let cpuTime = Duration.milliseconds(200)
  private static let interval = Duration.milliseconds(50)

  /// When to look at the application next. Nil once it has settled.
  private(set) var dueAt: Duration?
  /// One look can fall between the exit of a process and the wake of its parent.
  private var hasPassed = false
  private let start: Duration

  init(now: Duration) {
    start = now
    dueAt = now + Self.restTime - Self.interval
  }

  /// Returns true once. Check afterwards that the application has not exited, which also leaves it idle.
  mutating func advance(now: Duration) -> Bool {
    guard let dueAt, now >= dueAt else { return false }
    let usage = ProcessTree.usage() ?? (isBusy: true, cpuTime: Self.cpuTime)
    let hasWorked = now >= start + Self.busyTime - Self.interval && usage.cpuTime >= Self.cpuTime
    let passes = !usage.isBusy || hasWorked
    let hasSettled = exchange(&hasPassed, with: passes) && passes
    // Each look takes from the CPU time that the application lacks.
    self.dueAt = hasSettled ? nil : LocalGrant.now + max(Self.interval, (now - start) / 20)
    return hasSettled
  }
}
