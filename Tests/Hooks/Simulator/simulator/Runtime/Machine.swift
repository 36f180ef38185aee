/// A computer, with a monotonic clock that drifts and a time of day that is wrong.
// Confined to the scheduler's thread.
final class Machine: @unchecked Sendable {
  /// In parts per million, so that two clocks differ by up to 1 %.
  private static let maximumDrift = 5000
  private static let unixEpochMicroseconds = 1_800_000_000_000_000

  let name: String
  var hasPower = true { didSet { if hasPower, !oldValue { boots += 1 } } }
  private var boots = 0
  /// How far the time of day is ahead.
  var skew = Duration.milliseconds(Int.random(in: -2000...2000))
  private let scheduler: Scheduler
  private let drift = oneOf(-maximumDrift, maximumDrift, .random(in: -maximumDrift...maximumDrift))
  private let origin = Int.random(in: 1_000_000...1_000_000_000)

  init(_ name: String, _ scheduler: Scheduler) {
    self.name = name
    self.scheduler = scheduler
  }

  var bootID: String { "\(name)-boot-\(boots)" }
  var now: Duration { .microseconds(origin + elapsed(at: scheduler.microseconds)) }

  var unixMicroseconds: Int {
    Self.unixEpochMicroseconds + skew.inMicroseconds + elapsed(at: scheduler.microseconds)
  }

  /// The scheduler's first instant at which ``now`` is at least `instant`.
  func schedulerMicroseconds(at instant: Duration) -> Int {
    let target = instant.inMicroseconds - origin
    var estimate = target * 1_000_000 / (1_000_000 + drift)
    while elapsed(at: estimate) < target { estimate += 1 }
    return estimate
  }

  private func elapsed(at microseconds: Int) -> Int {
    microseconds + microseconds * drift / 1_000_000
  }
}
