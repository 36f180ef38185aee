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
  /// The processes of the last look, if none was busy. One look can miss a child that is short-lived.
  private var restingProcesses: [String]?
  private let start: Duration

  init(now: Duration) {
    start = now
    dueAt = now + Self.restTime - Self.interval
  }

  /// Returns true once. Check afterwards that the application has not exited, which also leaves it idle.
  mutating func advance(now: Duration) -> Bool {
    guard let dueAt, now >= dueAt else { return false }
    let usage = ProcessTree.usage() ?? .init(isBusy: true, cpuTime: Self.cpuTime)
    // The first process is the watchdog.
    let resting = !usage.isBusy && usage.processes.count > 1 ? usage.processes : nil
    let hasRested = exchange(&restingProcesses, with: resting) == usage.processes && resting != nil
    let hasSettled = hasRested || (now >= start + Self.busyTime && usage.cpuTime >= Self.cpuTime)
    // Each look takes from the CPU time that the application lacks.
    self.dueAt = hasSettled ? nil : LocalGrant.now + max(Self.interval, (now - start) / 20)
    return hasSettled
  }
}
