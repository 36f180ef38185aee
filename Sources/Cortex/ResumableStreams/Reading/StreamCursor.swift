import Core

/// Reads the buffered events (entries) of a streamed response for a resuming client.
/// It fetches them in pages, and retries while the store (Redis) is unavailable.
struct StreamCursor: Sendable {
  /// How long to retry before the response has started.
  static let initialRetryTimeout = Duration.seconds(2)
  /// How long to retry after that: long enough for a Redis restart.
  static let retryTimeout = Duration.seconds(20)
  /// How long to wait after the writing replica's lease (its heartbeat deadline) expires. The same
  /// outage may have hit the writer.
  static let leaseGracePeriod = Duration.seconds(3)

  private let store: any EntryStore
  private let cipher: StreamCipher
  private let ids: EventIDEncoder
  /// Protects the unread entries from eviction.
  private let pin: (any ReaderPin)?
  /// The number of the last entry returned.
  private var position: UInt32
  private var page: ArraySlice<Entry> = []
  private var isExhausted = false
  private var leaseExpiredAt: Duration?

  init(after id: EventID, owner: String, store: any EntryStore) {
    self.store = store
    cipher = StreamCipher(id.secret, owner: owner)
    ids = EventIDEncoder(id.secret)
    position = id.number
    pin = store.pin(in: cipher.name, after: position)
  }

  private var now: Duration { store.clock.now }

  /// Fetches the first page, and throws if the stream cannot be resumed.
  mutating func begin() async throws(ResumeError) {
    while try await fill(retryTimeout: Self.initialRetryTimeout) == .leaseExpired {
      try await store.wait(for: cipher.name, after: position, until: now + Self.leaseGracePeriod)
    }
    // Fail now rather than after the response has started.
    if page.first?.kind == .abandoned { throw .gone }
  }

  /// The next event; nil at the end, and after an error.
  mutating func next() async throws(ResumeError) -> StoredEvent? {
    do throws(ResumeError) {
      while !isExhausted {
        if let entry = page.popFirst() {
          if let event = try advance(to: entry) { return event }
          continue
        }
        try await fetch()
      }
      return nil
    } catch {
      isExhausted = true
      page = []
      throw error
    }
  }

  /// Returns nil for the end marker.
  private mutating func advance(to entry: Entry) throws(ResumeError) -> StoredEvent? {
    guard entry.number == position + 1 else { throw .gone }
    position = entry.number
    switch entry.kind {
    case .event: return StoredEvent(id: ids.id(entry.number), payload: entry.payload)
    case .abandoned: throw .gone
    case .corrupt: throw .unreadable
    case .end:
      isExhausted = true
      return nil
    }
  }

  /// Waits until the next page has been fetched.
  private mutating func fetch() async throws(ResumeError) {
    while true {
      let limit: Duration
      switch try await fill(retryTimeout: Self.retryTimeout) {
      case .filled: return
      case .leaseExpired: limit = Self.leaseGracePeriod
      case .caughtUp(let pollInterval): limit = pollInterval
      }
      // No overall timeout: a dead writer leaves an end marker, or its lease expires.
      try await store.wait(for: cipher.name, after: position, until: now + limit)
    }
  }

  private enum FillResult: Equatable {
    case filled
    case caughtUp(pollInterval: Duration)
    case leaseExpired
  }

  private mutating func fill(retryTimeout: Duration) async throws(ResumeError) -> FillResult {
    let found = try await read(retryTimeout: retryTimeout)
    if let last = found.entries.last {
      page = found.entries[...]
      pin?.move(to: last.number)
      leaseExpiredAt = nil
      return .filled
    }
    switch found.writer {
    case .running(let pollInterval):
      leaseExpiredAt = nil
      return .caughtUp(pollInterval: pollInterval)
    case .leaseExpired:
      let since = leaseExpiredAt ?? now
      guard now - since < Self.leaseGracePeriod else { throw .gone }
      leaseExpiredAt = since
      return .leaseExpired
    // The end marker is missing, or the position is past it.
    case .ended: throw .gone
    }
  }

  private func read(retryTimeout: Duration) async throws(ResumeError) -> EntryPage {
    let start = now
    var backoff = Backoff(.milliseconds(50) ... .milliseconds(500))
    while true {
      let delay = backoff.next()
      do throws(ResumeError) {
        return try await store.read(cipher, after: position)
      } catch {
        guard case .unavailable = error, now - start + delay < retryTimeout else { throw error }
      }
      do { try await store.clock.sleep(until: now + delay) } catch { throw .cancelled }
    }
  }
}
