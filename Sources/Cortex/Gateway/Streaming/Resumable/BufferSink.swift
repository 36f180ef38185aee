import LLMProtocols
import NIOCore
import ResumableStreams

/// The buffer, and the client if it is there.
struct BufferSink: EventSink {
  let writer: StreamWriter
  let feed: LiveFeed
  private let maximumLag: Int
  private(set) var isUnsent = true
  /// What each of the last events costs that came since the client left and that nobody is known to
  /// have read; and all of them together.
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
      feed.willAppend(payload.count) { writer.place() }
      feed.offer(writer.append(payload), payload)
      await feed.waitForReader(min(maximumLag, writer.room))
      if feed.timeSinceDisconnect != nil {
        try await waitForResumingReader(LiveFeed.cost(payload.count))
      }
    }
    // The next part is not read before a task that was cancelled meanwhile has seen it.
    try Task.checkCancellation()
  }

  /// Waits while the buffer would soon give up what a client needs that comes back, or has come back
  /// and lags behind. The provider is not read meanwhile. It ends with the generation.
  private mutating func waitForResumingReader(_ cost: Int) async throws {
    // What the client lagged behind is needed until this event is read.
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
