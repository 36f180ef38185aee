import LLMProtocols
import Synchronization
import Testing

@testable import Gateway

@Suite struct LiveFeedTests {
  private func text(_ delivery: LiveFeed.Delivery) -> String {
    if case .bytes(let bytes) = delivery {
      String(decoding: bytes, as: UTF8.self)
    } else {
      "\(delivery)"
    }
  }

  @Test func batchesEventsWithTheirIDs() async throws {
    let feed = LiveFeed()
    feed.offer("1", Array("data: a\n\n".utf8))
    feed.offer("2", Array("data: b\n\n".utf8))
    #expect(text(try await feed.next()) == "id: 1\ndata: a\n\nid: 2\ndata: b\n\n")
    feed.finish()
    #expect(text(try await feed.next()) == "end")
    #expect(text(try await feed.next()) == "end")
  }

  @Test func wakesAWaitingConsumer() async throws {
    let feed = LiveFeed()
    async let delivery = feed.next()
    feed.offer("1", Array("data: a\n\n".utf8))
    #expect(text(try await delivery) == "id: 1\ndata: a\n\n")
  }

  @Test func slowClientSwitchesToTheBuffer() async throws {
    let feed = LiveFeed()
    let event = [UInt8](repeating: UInt8(ascii: "x"), count: 100 << 10)
    feed.offer("1", event)
    feed.offer("2", event)
    feed.offer("3", [])
    #expect(text(try await feed.next()).hasPrefix("id: 1\nx"))
    guard case .behind(let id) = try await feed.next() else {
      Issue.record("it is not behind")
      return
    }
    #expect(id == "1")
  }

  @Test func singleEventOfAnySizeIsDelivered() async throws {
    let feed = LiveFeed()
    feed.offer("1", [UInt8](repeating: UInt8(ascii: "x"), count: 1 << 20))
    #expect(text(try await feed.next()).utf8.count > 1 << 20)
  }

  @Test func largeFirstEventAfterACommentIsDelivered() async throws {
    let feed = LiveFeed()
    feed.offer(comment: Array(": reading\n\n".utf8))
    let event = [UInt8](repeating: UInt8(ascii: "x"), count: 200 << 10)
    feed.willAppend(event.count) { nil }
    feed.offer("1", event)
    feed.finish()
    let first = text(try await feed.next())
    #expect(first.hasPrefix(": reading\n\nid: 1\nx") && first.utf8.count > event.count)
    #expect(text(try await feed.next()) == "end")
  }

  @Test func aFailureBeforeAnyEventIsThrown() async {
    let feed = LiveFeed()
    feed.fail(.badGateway("no"))
    await #expect(throws: APIError.badGateway("no")) { try await feed.next() }
  }

  @Test func cancellationEndsTheWait() async {
    let feed = LiveFeed()
    await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { _ = try await feed.next() }
      group.cancelAll()
      await #expect(throws: CancellationError.self) { try await group.waitForAll() }
    }
  }

  @Test func tracksTheDisconnect() {
    let feed = LiveFeed()
    #expect(feed.timeSinceDisconnect == nil)
    _ = feed.disconnect { true }
    #expect(feed.timeSinceDisconnect != nil)
    // Events are dropped after the disconnect.
    feed.offer("1", [UInt8](repeating: 0, count: 1000))
  }

  private final class Flag: Sendable {
    let value = Atomic(false)
  }

  private func behind() -> LiveFeed {
    let feed = LiveFeed()
    for number in 0..<3 {
      feed.offer("\(number)", [UInt8](repeating: UInt8(ascii: "x"), count: 100 << 10))
    }
    return feed
  }

  @Test func waitsForALaggingClient() async {
    let feed = behind()
    let hasTaken = Flag()
    let waited = await withTaskGroup(of: Bool.self) { group in
      group.addTask {
        await feed.waitForReader(110 << 10)
        return hasTaken.value.load(ordering: .acquiring)
      }
      for _ in 0..<10 { await Task.yield() }
      hasTaken.value.store(true, ordering: .releasing)
      feed.didReplay(byteCount: 100 << 10)
      return await group.next()
    }
    #expect(waited == true)
  }

  @Test func doesNotWaitForADisconnectedClient() async {
    let feed = behind()
    await withTaskGroup(of: Void.self) { group in
      group.addTask { await feed.waitForReader(0) }
      _ = feed.disconnect { true }
    }
  }

  @Test func doesNotWaitForAClientThatKeepsUp() async {
    let feed = LiveFeed()
    feed.offer("1", [UInt8](repeating: 0, count: 100 << 10))
    await feed.waitForReader(0)
  }

  @Test func cancellationEndsTheWaitForTheReader() async {
    let feed = behind()
    await withTaskGroup(of: Void.self) { group in
      group.addTask { await feed.waitForReader(0) }
      group.cancelAll()
    }
  }
}
