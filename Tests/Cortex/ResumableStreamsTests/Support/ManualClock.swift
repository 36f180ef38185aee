import Core
import ResumableStreams

/// Time that stands still until a test moves it.
final class ManualClock: StreamClock {
  private let time = Observed(Duration.zero)

  var now: Duration { time.current }

  func advance(by duration: Duration) { time.update { $0 += duration } }

  func sleep(until instant: Duration) async throws {
    _ = try await time.first { $0 >= instant ? true : nil }
  }
}
