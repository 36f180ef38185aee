import Core
import ResumableStreams

/// A clock that only the test advances.
final class ManualClock: StreamClock {
  private let time = Observed(Duration.zero)

  var now: Duration { time.current }

  func advance(by duration: Duration) { time.update { $0 += duration } }

  func sleep(until instant: Duration) async throws {
    _ = try await time.first { $0 >= instant ? true : nil }
  }
}
