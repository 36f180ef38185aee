import GrantFile

/// Decides when an application has outlasted its start, after which its Pod may become Ready in a rollout.
///
/// That takes a second. But a container that is short of CPU time can need longer than that to crash at once. So
/// the application must also have come to rest, or have had its share of the CPU.
struct Settling {
  private static let runTime = Duration.seconds(1)
  private static let cpuTime = Duration.milliseconds(200)
  private static let interval = Duration.milliseconds(50)

  /// When to look at the application next. Nil once it has settled.
  private(set) var dueAt: Duration?
  /// One look can fall between the exit of a process and the wake of its parent.
  private var hasPassed = false

  init(now: Duration) { dueAt = now + Self.runTime - Self.interval }

  /// Returns true once. Check afterwards that the application has not exited, which also leaves it idle.
  mutating func advance(now: Duration) -> Bool {
    guard let dueAt, now >= dueAt else { return false }
    let usage = ProcessTree.usage()
    let passes = !usage.isBusy || usage.cpuTime >= Self.cpuTime
    let hasSettled = exchange(&hasPassed, with: passes) && passes
    self.dueAt = hasSettled ? nil : LocalGrant.now + Self.interval
    return hasSettled
  }
}
