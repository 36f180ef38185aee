import Synchronization

/// A clock that tests set.
final class TestTime: Sendable {
  private let time: Mutex<Duration>

  init(_ start: Duration = .seconds(1000)) { time = Mutex(start) }

  var now: Duration { time.withLock { $0 } }

  func advance(by duration: Duration) { time.withLock { $0 += duration } }

  func set(_ now: Duration) { time.withLock { $0 = now } }
}
