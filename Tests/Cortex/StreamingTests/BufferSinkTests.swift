import HTTPServer
import LLMProtocols
import ResumableStreams
import Testing

@testable import Streaming

@Suite(.timeLimit(.minutes(5))) struct BufferSinkTests {
  private final class Client: ClientWriter {
    var isWritable = true
    var isClosed = false
    /// The next values of `unacknowledgedBytes`. The client is writable after the last.
    var backlog: [Int] = []
    private(set) var writes: [String] = []

    var unacknowledgedBytes: Int {
      guard !backlog.isEmpty else { return 0 }
      isWritable = backlog.count == 1
      return backlog.removeFirst()
    }

    func writeWithoutWaiting(_ chunk: [UInt8]) throws {
      if isClosed { throw HTTPServerError.closed }
      writes.append(String(decoding: chunk, as: UTF8.self))
    }

    func close() { isClosed = true }

    var ids: [String] {
      writes.joined().split(separator: "\n").filter { $0.hasPrefix("id: ") }
        .map { String($0.dropFirst(4)) }
    }
  }

  private let streams = ResumableStreams(store: MemoryEntryStore())
  private let client = Client()
  private let feed = LiveFeed { true }
  private let writer: StreamWriter
  private var sink: BufferSink<Client>

  init() {
    writer = streams.begin(owner: "ann")
    sink = BufferSink(client: client, writer: writer, feed: feed, maximumLag: 512 << 10)
    sink.stallTimeout = .zero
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

  /// Sends an event, resumes after it or before it, and lets the connection fill up.
  private mutating func fallBehind(backlog: [Int], hasReaderCaughtUp: Bool) async throws {
    try await sink.send([.init(data: "a")])
    let id = hasReaderCaughtUp ? client.ids[0] : writer.startID
    _ = try await streams.events(after: id, owner: "ann")
    client.isWritable = false
    client.backlog = backlog
  }

  @Test(arguments: [
    ([9, 8, 8], true, true), ([9, 8, 7], true, false), ([9, 9, 9], false, false),
  ])
  mutating func onlyAStalledConnectionThatHoldsUpAReaderIsClosed(
    backlog: [Int], hasReaderCaughtUp: Bool, isClosed: Bool
  ) async throws {
    try await fallBehind(backlog: backlog, hasReaderCaughtUp: hasReaderCaughtUp)
    try await sink.send([.init(data: "b")])
    #expect(client.isClosed == isClosed)
    #expect(client.ids.count == (isClosed ? 1 : 2))
    #expect(try await buffered(after: client.ids[0]).count == 1)
  }

  @Test(arguments: [(100 << 10, false), (600 << 10, true)])
  func undeliveredBytesCountTowardTheLag(bytes: Int, waits: Bool) async throws {
    let (writer, feed) = (writer, feed)
    feed.disconnect()
    async let hasWaited = {
      let client = Client()
      client.isWritable = false
      client.backlog = [bytes]
      var sink = BufferSink(client: client, writer: writer, feed: feed, maximumLag: 512 << 10)
      try await sink.send([.init(data: "a")])
      return writer.pollUnreadEvents() == 0
    }()
    var events = try await streams.events(after: writer.startID, owner: "ann").makeAsyncIterator()
    let event = try #require(try await events.next(isolation: nil))
    if waits {
      for _ in 0..<10 { await Task.yield() }
      _ = try await streams.events(after: event.id, owner: "ann")
    }
    #expect(try await hasWaited == waits)
  }

  @Test mutating func eventsAreBufferedAfterASlowClientDisconnects() async throws {
    client.isWritable = false
    sink.stallTimeout = .seconds(3600)
    try await sink.send(comment: "dropped")
    let feed = feed
    async let status = {
      defer { feed.disconnect() }
      return try await feed.nextStatus()
    }()
    try await sink.send([.init(data: "a")])
    #expect(try await status == .behind && client.writes.isEmpty && !client.isClosed)
    #expect(try await buffered(after: writer.startID).map(\.payload) == [Array("data: a\n\n".utf8)])
  }

  @Test mutating func eventsAreBufferedAfterADisconnect() async throws {
    try await sink.send([.init(data: "a")])
    client.isClosed = true
    try await sink.send([.init(data: "b")])
    feed.disconnect()
    try await sink.send([.init(data: "c")])
    #expect(await feed.waitForDisconnect() && feed.wasUnattended)
    let rest = try await buffered(after: client.ids[0]).flatMap(\.payload)
    #expect(String(decoding: rest, as: UTF8.self) == "data: b\n\ndata: c\n\n")
  }
}
