import Coordination
import Core
import Synchronization

/// The machine's clock, which a test may set forward.
final class ShiftedTime: MonotonicTime {
  private let ahead = Mutex(Duration.zero)

  var now: Duration { time.now + ahead.withLock { $0 } }

  func advance(by duration: Duration) { ahead.withLock { $0 += duration } }

  func sleep(until instant: Duration) async throws {
    try await time.sleep(until: instant - ahead.withLock { $0 })
  }
}

/// A clock that moves only when a test advances it, so that no deadline expires by itself.
///
/// A sleep of up to a second is a pause between two attempts. It takes real time, so that retry loops
/// keep running. A longer sleep ends when the clock is advanced far enough.
final class StoppedTime: MonotonicTime {
  private let instant = Observed(time.now)
  private let hasPaused = Observed(false)

  var now: Duration { instant.current }

  func advance(by duration: Duration) { instant.update { $0 += duration } }

  func sleep(until end: Duration) async throws {
    let duration = end - now
    if duration > .seconds(1) { return try await instant.first { $0 >= end ? () : nil } }
    hasPaused.update { $0 = true }
    try await Task.sleep(for: duration)
  }

  /// Waits until the code under test has paused between two attempts.
  func waitForPause() async throws { try await hasPaused.first { $0 ? () : nil } }
}

/// A clock that jumps an hour ahead at every sleep, so that a deadline expires after one attempt.
struct JumpingTime: MonotonicTime {
  private let clock = ShiftedTime()

  var now: Duration { clock.now }

  func sleep(until instant: Duration) async throws { clock.advance(by: .seconds(3600)) }
}
