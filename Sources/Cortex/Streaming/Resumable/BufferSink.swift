import Core
import HTTPServer
import LLMProtocols
import NIOCore
import ResumableStreams

/// The response body of a connected client.
protocol ClientWriter {
  /// Whether the client keeps up.
  var isWritable: Bool { get }

  /// The written bytes that have not reached the client.
  var unacknowledgedBytes: Int { get }

  /// - Throws: If the client has disconnected.
  func writeWithoutWaiting(_ chunk: [UInt8]) throws

  /// Closes the connection without ending the response.
  func close()
}

extension HTTPExchange: ClientWriter {
  var unacknowledgedBytes: Int { channel.unacknowledgedBytes ?? 0 }

  func close() { channel.close(promise: nil) }
}

/// Writes a streamed response's events to the buffer from which clients resume, and to the original
/// connection for as long as it is open. That connection never depends on the buffer.
struct BufferSink<Client: ClientWriter>: EventSink {
  /// An upper bound on the bytes that the buffer counts for an event in addition to its own.
  private static var eventOverhead: Int { 256 }

  /// `nil` once the client has disconnected.
  private var client: Client?
  private let writer: StreamWriter
  private let feed: LiveFeed
  private let maximumLag: Int
  /// How long a connection must make no progress to count as stalled.
  var stallTimeout = Duration.seconds(1)
  private(set) var isUnsent = true
  /// The buffered size of each event since the disconnect that no client is known to have read.
  private var unread = CircularBuffer<Int>(initialCapacity: 0)
  private var unreadBytes = 0
  /// The bytes that a slow client had not received when it disconnected, until `unread` counts them.
  private var undeliveredBytes = 0

  init(client: Client, writer: StreamWriter, feed: LiveFeed, maximumLag: Int) {
    self.client = client
    self.writer = writer
    self.feed = feed
    self.maximumLag = maximumLag
  }

  mutating func trySend(_ events: [ServerSentEvent]) -> Bool {
    guard client?.isWritable == true else { return false }
    isUnsent = false
    var bytes: [UInt8] = []
    for event in events {
      let payload = ResumableEvent.payload(event)
      ResumableEvent.append(writer.append(payload), payload, to: &bytes)
    }
    write(bytes)
    return true
  }

  mutating func send(_ events: [ServerSentEvent]) async throws {
    try await waitForClient()
    if !trySend(events) {
      isUnsent = false
      for event in events { try await bufferForResumingClient(ResumableEvent.payload(event)) }
    }
    // Observe cancellation before reading more from the provider.
    try Task.checkCancellation()
  }

  /// Applies backpressure to the provider until the original connection is writable or closed.
  ///
  /// A connection that has died unnoticed would hold up its client, which has resumed on a new one,
  /// until it times out. So a stalled connection is closed once a resumed client waits for it.
  private mutating func waitForClient() async throws {
    var previous: Int?
    while let client, !client.isWritable {
      let unacknowledged = client.unacknowledgedBytes
      let isStalled = unacknowledged == previous
      if isStalled, writer.pollUnreadEvents() == 0, feed.replaceClient() { client.close() }
      previous = unacknowledged
      try await feed.waitForClient(within: stallTimeout)
      if feed.timeSinceDisconnect != nil {
        self.client = nil
        undeliveredBytes = unacknowledged
      }
    }
  }

  private mutating func write(_ bytes: [UInt8]) {
    do { try client?.writeWithoutWaiting(bytes) } catch { client = nil }
  }

  /// Stores an event. Then applies backpressure to the provider while the buffer is close to
  /// evicting events that a resuming client still needs, until a reader's progress or cancellation.
  private mutating func bufferForResumingClient(_ payload: [UInt8]) async throws {
    _ = writer.append(payload)
    // The bytes that the client had not received are needed until this event is read.
    let cost = payload.count + Self.eventOverhead + exchange(&undeliveredBytes, with: 0)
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
