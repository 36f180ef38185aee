import HTTPServer
import LLMProtocols
import ResumableStreams
import Synchronization
import Testing

@testable import Streaming

@Suite(.timeLimit(.minutes(5))) struct BufferSinkTests {
  private final class Client: ClientWriter {
    var isWritable = true
    var isClosed = false
    private(set) var writes: [String] = []

    func writeWithoutWaiting(_ chunk: [UInt8]) throws {
      if isClosed { throw HTTPServerError.closed }
      writes.append(String(decoding: chunk, as: UTF8.self))
    }

    func waitUntilWritable() { writes.append("wait") }

    var ids: [String] {
      writes.joined().split(separator: "\n").filter { $0.hasPrefix("id: ") }
        .map { String($0.dropFirst(4)) }
    }
  }

  private static let large = ServerSentEvent(data: String(repeating: "x", count: 100 << 10))

  private let streams = ResumableStreams(store: MemoryEntryStore())
  private let client = Client()
  private let feed = LiveFeed()
  private let writer: StreamWriter
  private var sink: BufferSink<Client>

  init() {
    writer = streams.begin(owner: "ann")
    sink = BufferSink(client: client, writer: writer, feed: feed, maximumLag: 512 << 10)
  }

  private func buffered(after id: String) async throws -> [StoredEvent] {
    writer.finish()
    return try await streams.events(after: id, owner: "ann").reduce(into: []) { $0.append($1) }
  }

  @Test mutating func eventsGoOutInOneWriteWithTheIDsOfTheBuffer() async throws {
    let isSent = sink.trySend([.init(data: "a"), .init(name: "n", data: "b")])
    #expect(isSent)
    let ids = try await buffered(after: writer.startID).map(\.id)
    #expect(client.writes == ["id: \(ids[0])\ndata: a\n\nid: \(ids[1])\nevent: n\ndata: b\n\n"])
  }

  @Test mutating func nothingIsSentWithoutWaitingToASlowClient() async throws {
    client.isWritable = false
    let isSent = sink.trySend([.init(data: "a")])
    #expect(!isSent && sink.isUnsent && client.writes.isEmpty)
    #expect(try await buffered(after: writer.startID).isEmpty)
  }

  @Test mutating func aSlowClientSwitchesToTheBuffer() async throws {
    client.isWritable = false
    try await sink.send([Self.large, Self.large])
    // It stays there, or it would get events out of order.
    client.isWritable = true
    try await sink.send([.init(data: "last")])
    try await sink.send(comment: "dropped")
    feed.finish()
    #expect(client.writes.count == 1)
    #expect(try await feed.waitForOutcome() == .behind(after: client.ids[0]))
    #expect(try await buffered(after: client.ids[0]).map(\.payload.count) == [102_408, 12])
  }

  @Test mutating func aClientThatCatchesUpStaysConnected() async throws {
    for isWritable in [false, true, false, true] {
      client.isWritable = isWritable
      try await sink.send([Self.large])
    }
    feed.finish()
    #expect(client.ids.count == 4)
    #expect(try await feed.waitForOutcome() == .complete)
  }

  @Test mutating func eventsThatTheBufferCannotHoldWaitForTheClient() async throws {
    client.isWritable = false
    let image = ServerSentEvent(data: String(repeating: "x", count: 2 << 20))
    try await sink.send([image, Self.large, Self.large, image])
    feed.finish()
    #expect(client.writes.map { $0.prefix(4) } == (0..<4).flatMap { _ in ["wait", "id: "] })
    #expect(try await feed.waitForOutcome() == .complete)
  }

  @Test mutating func eventsAreBufferedAfterADisconnect() async throws {
    try await sink.send([.init(data: "a")])
    client.isClosed = true
    try await sink.send([.init(data: "b")])
    feed.disconnect { true }
    try await sink.send([.init(data: "c")])
    #expect(await feed.waitForDisconnect() && feed.wasUnattended)
    let rest = try await buffered(after: client.ids[0]).flatMap(\.payload)
    #expect(String(decoding: rest, as: UTF8.self) == "data: b\n\ndata: c\n\n")
  }
}

@Suite(.timeLimit(.minutes(5))) struct LiveFeedTests {
  private let feed = LiveFeed()

  @Test func aFailureWakesTheRequest() async throws {
    async let outcome = feed.waitForOutcome()
    feed.fail(.badGateway("no"))
    #expect(try await outcome == .failed(.badGateway("no")))
  }

  @Test func aFinishedGenerationTakesNoUnattendedSlot() async {
    feed.finish()
    feed.disconnect { true }
    #expect(await !feed.waitForDisconnect() && !feed.wasUnattended)
  }

  private final class Flag: Sendable {
    let value = Atomic(false)
  }

  @Test func waitsForALaggingClient() async {
    feed.addLag(200 << 10)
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

  @Test func aDisconnectEndsTheWaitAndKeepsTheLag() async {
    feed.addLag(1000)
    async let wait: Void = feed.waitForReader(0)
    feed.disconnect { true }
    await wait
    #expect(feed.takeUndeliveredBytes() == 1000)
  }

  @Test func cancellationEndsEveryWait() async {
    feed.addLag(1000)
    await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask {
        await feed.waitForReader(0)
        #expect(await !feed.waitForDisconnect())
        _ = try await feed.waitForOutcome()
      }
      group.cancelAll()
      await #expect(throws: CancellationError.self) { try await group.waitForAll() }
    }
  }
}
