import Core
import NIOPosix
import StoreAccess
import Testing

@Suite(.timeLimit(.minutes(1))) struct EventLoopTimeTests {
  private let time = EventLoopTime()
  private let executor = EventLoopTaskExecutor(MultiThreadedEventLoopGroup.singleton.next())

  @Test(arguments: [-1000, 0, 20], [true, false])
  func aSleepNeverEndsEarly(milliseconds: Int, isOnEventLoop: Bool) async throws {
    let instant = time.now + .milliseconds(milliseconds)
    let sleep = Task(executorPreference: isOnEventLoop ? executor : nil) {
      try await time.sleep(until: instant)
    }
    try await sleep.value
    #expect(time.now >= instant)
  }

  @Test(arguments: [true, false])
  func cancellationEndsASleep(isOnEventLoop: Bool) async throws {
    let sleep = Task(executorPreference: isOnEventLoop ? executor : nil) {
      try await time.sleep(for: .seconds(3600))
    }
    try await time.sleep(for: .milliseconds(20))
    sleep.cancel()
    await #expect(throws: CancellationError.self) { try await sleep.value }
  }
}
