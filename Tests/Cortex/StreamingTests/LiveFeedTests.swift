import LLMProtocols
import Testing

@testable import Streaming

@Suite(.timeLimit(.minutes(5))) struct LiveFeedTests {
  private let feed = LiveFeed { true }

  @Test func aFailureWakesTheRequest() async throws {
    async let status = feed.nextStatus()
    feed.fail(.badGateway("no"))
    #expect(try await status == .failed(.badGateway("no")))
  }

  @Test func aFinishedGenerationTakesNoUnattendedSlot() async {
    feed.finish()
    feed.disconnect()
    #expect(await !feed.waitForDisconnect() && !feed.wasUnattended)
  }

  @Test func aReplacedClientTakesOneUnattendedSlot() {
    let slots = UnattendedStreams(.init(total: 2, perUser: 2))
    let feeds = (0..<3).map { _ in LiveFeed { slots.acquire("ann") } }
    #expect(feeds[0].replaceClient() && !feeds[0].replaceClient())
    feeds[0].disconnect()
    #expect(feeds[0].wasUnattended && slots.total == 1)
    #expect(feeds[1].replaceClient())
    // Without a slot the stream would be cancelled, so it keeps its connection.
    #expect(!feeds[2].replaceClient() && feeds[2].timeSinceDisconnect == nil)
  }

  @Test(arguments: [false, true])
  func theRequestEndsTheWaitForASlowClient(disconnects: Bool) async throws {
    async let wait: Void = feed.waitForClient(within: .seconds(3600))
    #expect(try await feed.nextStatus() == .behind)
    if disconnects { feed.disconnect() } else { feed.catchUp() }
    try await wait
    feed.finish()
    #expect(try await feed.nextStatus() == .complete)
  }

  @Test func cancellationEndsEveryWait() async {
    await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask {
        #expect(await !feed.waitForDisconnect())
        await #expect(throws: CancellationError.self) { try await feed.nextStatus() }
        try await feed.waitForClient(within: .seconds(3600))
      }
      group.cancelAll()
      await #expect(throws: CancellationError.self) { try await group.waitForAll() }
    }
  }
}
