import NIOCore

/// The state and eviction policy of the in-memory buffer from which clients resume streamed
/// responses. It has no lock or clock of its own.
///
/// An *entry* is an event. It is *pinned* while a connected reader has yet to receive it.
/// A reader's *position* is the number of the last entry it has received.
struct MemoryBuffer {
  private let limits: BufferLimits
  private var streams: [StreamName: MemoryStream] = [:]
  /// Finished streams, in the order they ended.
  private var finished = CircularBuffer<StreamName>()
  private var lastReaderID: UInt64 = 0
  /// The size of all streams in bytes, including bookkeeping.
  private(set) var cost = 0
  private(set) var lostEvents = 0
  private(set) var openCount = 0

  init(limits: BufferLimits) { self.limits = limits }

  /// All stored data, for tests.
  var contents: [(name: StreamName, owner: OwnerTag, entries: [Entry])] {
    streams.map { ($0.key, $0.value.owner, $0.value.entries) }
  }

  /// The size of the entries that connected readers have not received yet, for tests.
  var pinnedBytes: Int { streams.values.reduce(0) { $0 + $1.pinnedBytes } }

  // MARK: Writing

  mutating func open(_ name: StreamName, owner: OwnerTag, at now: Duration) {
    guard streams[name] == nil else { return }
    streams[name] = MemoryStream(owner: owner, at: now)
    cost += MemoryStream.overhead
    openCount += 1
    evictIfNeeded(for: name)
  }

  /// - Returns: Whether the stream has readers, which may be waiting for the entry.
  @discardableResult
  mutating func append(_ entry: Entry, to name: StreamName) -> Bool {
    var hasReaders = false
    update(name) { [limits] stream in
      stream.append(entry, limits)
      hasReaders = stream.hasReaders
    }
    evictIfNeeded(for: name)
    return hasReaders
  }

  mutating func finish(_ name: StreamName, at now: Duration) {
    guard streams[name]?.isOpen == true else { return }
    streams[name]?.expiry = now + limits.timeToLive
    openCount -= 1
    finished.append(name)
  }

  /// Mutates a stream and updates the totals.
  private mutating func update(_ name: StreamName, _ body: (inout MemoryStream) -> Void) {
    guard let index = streams.index(forKey: name) else { return }
    let change = streams.values[index].measureChange(body)
    cost += change.cost
    lostEvents += change.lostEvents
  }

  // MARK: Eviction

  /// Enforces the total size limit after the stream `name` has grown. Evicts pinned entries last.
  private mutating func evictIfNeeded(for name: StreamName) {
    while cost > limits.totalBytes {
      let excess = cost - limits.totalBytes
      if let index = finished.firstIndex(where: { streams[$0]?.hasReaders != true }) {
        remove(finished.remove(at: index))
      } else if streams[name].map({ $0.unpinnedBytes > 0 }) == true {
        update(name) { $0.evictUnpinned(excess) }
      } else if let (other, unpinnedBytes) = largest(\.unpinnedBytes) {
        // Evict at least half, to amortize the linear search.
        update(other) { $0.evictUnpinned(max(excess, unpinnedBytes / 2)) }
      } else if let (other, _) = largest(\.pinnedBytes) {
        update(other) { $0.evictFirst() }
      } else {
        return
      }
    }
  }

  /// Returns the stream with the largest positive `amount`.
  private func largest(_ amount: (MemoryStream) -> Int) -> (name: StreamName, amount: Int)? {
    guard let largest = streams.max(by: { amount($0.value) < amount($1.value) }) else { return nil }
    let found = amount(largest.value)
    return found > 0 ? (largest.key, found) : nil
  }

  private mutating func remove(_ name: StreamName) {
    guard let stream = streams.removeValue(forKey: name) else { return }
    cost -= stream.cost
  }

  /// Removes expired streams.
  mutating func expire(at now: Duration) {
    while let name = finished.first {
      if let expiry = streams[name]?.expiry, expiry > now { return }
      finished.removeFirst()
      remove(name)
    }
  }

  // MARK: Reading

  func timeSinceReader(of name: StreamName, at now: Duration) -> Duration {
    streams[name].map { now - $0.readAt } ?? .zero
  }

  func readPosition(of name: StreamName) -> UInt32 { streams[name]?.readPosition ?? 0 }

  /// The number of the last entry; nil if the stream is not known.
  func last(of name: StreamName) -> UInt32? { streams[name].map { $0.next - 1 } }

  /// Registers a reader at `position` and returns its ID.
  mutating func addReader(_ name: StreamName, after position: UInt32) -> UInt64 {
    lastReaderID += 1
    move(lastReaderID, in: name, to: position)
    return lastReaderID
  }

  /// Updates a reader's position, or removes the reader if `position` is nil.
  mutating func move(_ reader: UInt64, in name: StreamName, to position: UInt32?) {
    update(name) { $0.move(reader, to: position) }
  }

  mutating func read(
    _ name: StreamName, owner: OwnerTag, after position: UInt32, pollInterval: Duration,
    at now: Duration
  ) throws(ResumeError) -> EntryPage {
    guard let stream = streams[name], stream.expiry.map({ $0 > now }) ?? true else { throw .gone }
    guard stream.owner == owner else { throw .wrongOwner }
    guard position + 1 >= stream.first else { throw .gone }
    streams[name]?.readAt = now
    streams[name]?.readPosition = position
    return EntryPage(
      entries: stream.page(after: position, limits),
      writer: stream.isOpen ? .running(pollInterval: pollInterval) : .ended)
  }
}

extension MemoryStream {
  /// Runs `body`, and returns how much the stream's totals have grown.
  fileprivate mutating func measureChange(
    _ body: (inout Self) -> Void
  ) -> (cost: Int, lostEvents: Int) {
    let before = (cost: cost, lostEvents: lostEvents)
    body(&self)
    return (cost - before.cost, lostEvents - before.lostEvents)
  }
}
