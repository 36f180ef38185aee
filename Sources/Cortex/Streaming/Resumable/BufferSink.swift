import HTTPServer
import LLMProtocols
import NIOCore
import ResumableStreams

/// The response body of a connected client.
protocol ClientWriter {
  /// Whether the client keeps up.
  var isWritable: Bool { get }

  /// - Throws: If the client has disconnected.
  func writeWithoutWaiting(_ chunk: [UInt8]) throws

  /// - Throws: If the client has disconnected. The server closes a connection that stalls.
  func waitUntilWritable() async throws
}

extension HTTPExchange: ClientWriter {
  func waitUntilWritable() async throws { try await write(ByteBuffer()) }
}

/// Writes a streamed response's events to the buffer from which clients resume, and to the original
/// client for as long as it is connected and keeps up.
struct BufferSink<Client: ClientWriter>: EventSink {
  /// A client with more bytes pending switches to the buffer.
  private static var maximumPendingBytes: Int { 128 << 10 }

  /// `nil` once the client has fallen behind or disconnected.
  private var client: Client?
  private let writer: StreamWriter
  private let feed: LiveFeed
  private let maximumLag: Int
  private(set) var isUnsent = true
  /// The bytes of the events that were written since the connection stopped being writable.
  private var pendingBytes = 0
  /// Whether the stream has events that the buffer may not hold, such as images. A slow client then
  /// holds up the provider instead of switching to the buffer, where it would miss them.
  private var hasOversizedEvents = false
  /// The buffered size of each event since the disconnect that no client is known to have read.
  private var unread = CircularBuffer<Int>(initialCapacity: 0)
  private var unreadBytes = 0

  init(client: Client, writer: StreamWriter, feed: LiveFeed, maximumLag: Int) {
    self.client = client
    self.writer = writer
    self.feed = feed
    self.maximumLag = maximumLag
  }

  mutating func trySend(_ events: [ServerSentEvent]) -> Bool {
    guard client?.isWritable == true else { return false }
    isUnsent = false
    pendingBytes = 0
    var bytes: [UInt8] = []
    for event in events {
      let payload = self.payload(of: event)
      ResumableEvent.append(writer.append(payload), payload, to: &bytes)
    }
    write(bytes)
    return true
  }

  mutating func send(_ events: [ServerSentEvent]) async throws {
    if !trySend(events) {
      isUnsent = false
      for event in events { try await sendToSlowClient(payload(of: event)) }
    }
    // Observe cancellation before reading more from the provider.
    try Task.checkCancellation()
  }

  private mutating func payload(of event: ServerSentEvent) -> [UInt8] {
    let payload = ResumableEvent.payload(event)
    if LiveFeed.cost(payload.count) > maximumLag { hasOversizedEvents = true }
    return payload
  }

  private mutating func sendToSlowClient(_ payload: [UInt8]) async throws {
    if hasOversizedEvents {
      do { try await client?.waitUntilWritable() } catch { client = nil }
      pendingBytes = 0
    }
    if client != nil, pendingBytes > 0, pendingBytes + payload.count > Self.maximumPendingBytes {
      feed.fallBehind(after: writer.lastID, pin: writer.pin())
      client = nil
      pendingBytes = 0
    }
    let id = writer.append(payload)
    if client != nil {
      var bytes: [UInt8] = []
      ResumableEvent.append(id, payload, to: &bytes)
      pendingBytes += bytes.count
      return write(bytes)
    }
    feed.addLag(LiveFeed.cost(payload.count))
    await feed.waitForReader(min(maximumLag, writer.availableBytes))
    if feed.timeSinceDisconnect != nil { try await waitForResumingReader() }
  }

  private mutating func write(_ bytes: [UInt8]) {
    do { try client?.writeWithoutWaiting(bytes) } catch { client = nil }
  }

  /// Applies backpressure to the provider while the buffer is close to evicting events that a
  /// resuming client still needs. Only a reader's progress or cancellation ends the wait.
  private mutating func waitForResumingReader() async throws {
    // The bytes that the client had not received are needed until the latest event is read.
    let cost = feed.takeUndeliveredBytes() + exchange(&pendingBytes, with: 0)
    unread.append(cost)
    unreadBytes += cost
    while unreadBytes > maximumLag {
      let count = writer.pollUnreadEvents()
      while unread.count > count { unreadBytes -= unread.removeFirst() }
      if unreadBytes > maximumLag { try await Task.sleep(for: .milliseconds(100)) }
    }
  }

  /// Drops the comment unless the client is connected and keeps up.
  mutating func send(comment: String) async throws {
    isUnsent = false
    if client?.isWritable == true {
      write(ServerSentEventEncoder.comment(comment))
    }
    try Task.checkCancellation()
  }
}
