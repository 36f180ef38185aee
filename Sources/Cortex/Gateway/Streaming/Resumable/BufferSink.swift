import LLMProtocols
import NIOCore
import ResumableStreams

/// Writes a streamed response's events to the buffer from which clients resume, and to the *live
/// feed*, the direct queue to the original client, while that client is connected.
struct BufferSink: EventSink {
  let writer: StreamWriter
  let feed: LiveFeed
  private let maximumLag: Int
  private(set) var isUnsent = true
  /// The buffered size of each event since the disconnect that no client is known to have read.
  private var unread = CircularBuffer<Int>(initialCapacity: 0)
  private var unreadBytes = 0

  init(writer: StreamWriter, feed: LiveFeed, maximumLag: Int) {
    self.writer = writer
    self.feed = feed
    self.maximumLag = maximumLag
  }

  mutating func send(_ events: [ServerSentEvent]) async throws {
    isUnsent = false
    for event in events {
      let payload = ResumableEvent.payload(event)
      feed.willAppend(payload.count) { writer.pin() }
      feed.offer(writer.append(payload), payload)
      await feed.waitForReader(min(maximumLag, writer.availableBytes))
      if feed.timeSinceDisconnect != nil {
        try await waitForResumingReader(LiveFeed.cost(payload.count))
      }
    }
    // Observe cancellation before reading more from the provider.
    try Task.checkCancellation()
  }

  /// Applies backpressure to the provider while the buffer is close to evicting events that a
  /// resuming client still needs. Only a reader's progress or cancellation ends the wait.
  private mutating func waitForResumingReader(_ cost: Int) async throws {
    // The bytes that the client had not received are needed until this event is read.
    let cost = cost + feed.takeUndeliveredBytes()
    unread.append(cost)
    unreadBytes += cost
    while unreadBytes > maximumLag {
      let count = writer.pollUnreadEvents()
      while unread.count > count { unreadBytes -= unread.removeFirst() }
      if unreadBytes > maximumLag { try await Task.sleep(for: .milliseconds(100)) }
    }
  }

  mutating func send(comment: String) async throws {
    isUnsent = false
    feed.offer(comment: ServerSentEventEncoder.comment(comment))
    try Task.checkCancellation()
  }
}
