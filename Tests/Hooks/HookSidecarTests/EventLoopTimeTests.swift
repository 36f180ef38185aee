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

  @Test func cancellationEndsASleep() async throws {
    let sleep = Task { try await time.sleep(for: .seconds(3600)) }
    try await time.sleep(for: .milliseconds(20))
    sleep.cancel()
    await #expect(throws: CancellationError.self) { try await sleep.value }
  }
}
