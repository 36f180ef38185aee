import Synchronization

/// A clock that tests advance by hand.
final class FakeClock: Sendable {
  private let value: Mutex<Duration>

  init(_ start: Duration = .seconds(1_000_000)) { value = Mutex(start) }

  var now: Duration { value.withLock { $0 } }

  func advance(by duration: Duration) { value.withLock { $0 += duration } }
}
