import Core
import NIOPosix
import Testing

@testable import HookSidecar

@Suite(.timeLimit(.minutes(1))) struct EventLoopTimeTests {
  private let time = EventLoopTime(MultiThreadedEventLoopGroup.singleton.next())

  @Test(arguments: [-1000, 0, 20])
  func aSleepNeverEndsEarly(milliseconds: Int) async throws {
    let instant = time.now + .milliseconds(milliseconds)
    try await time.sleep(until: instant)
    #expect(time.now >= instant)
  }

  @Test func cancellationEndsASleep() async {
    await #expect(throws: DeadlineExceededError.self) {
      try await time.withDeadline(time.now + .milliseconds(20)) { [time] in
        await #expect(throws: CancellationError.self) { try await time.sleep(for: .seconds(3600)) }
      }
    }
  }
}
