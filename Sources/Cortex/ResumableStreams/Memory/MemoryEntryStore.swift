package import Core
import ServiceLifecycle
import Synchronization

/// Buffers the events (entries) of streamed responses in memory, so that clients can resume them.
/// They are not encrypted, because they never leave the process. They are lost when it exits.
package final class MemoryEntryStore: EntryStore {
  private struct Sink: EntrySink {
    let name: StreamName
    let store: MemoryEntryStore

    func append(_ entry: Entry) { store.append(entry, to: name) }

    func finish() { store.finish(name) }

    func waitUntilStored(within limit: Duration) async {}

    var timeSinceReader: Duration { store.timeSinceReader(of: name) }
    func pollReaderPosition() -> UInt32 { store.buffer.withLock { $0.readPosition(of: name) } }
  }

  /// Protects the entries that a reader has yet to receive from eviction, until it is released.
  private final class Pin: ReaderPin {
    private let reader: UInt64
    private let name: StreamName
    private let store: MemoryEntryStore

    init(in name: StreamName, of store: MemoryEntryStore, after position: UInt32) {
      self.name = name
      self.store = store
      reader = store.buffer.withLock { $0.addReader(name, after: position) }
    }

    deinit { store.buffer.withLock { $0.move(reader, in: name, to: nil) } }

    func move(to position: UInt32) {
      store.buffer.withLock { $0.move(reader, in: name, to: position) }
    }
  }

  /// How often a waiting reader reads again, which records its activity.
  private static let pollInterval = Duration.seconds(5)
  private static let sweepInterval = Duration.seconds(1)

  package let clock: any TimeSource
  let buffer: Mutex<MemoryBuffer>
  private let waiters = EntryWaiters()

  package init(
    limits: BufferLimits = BufferLimits(), clock: any TimeSource = SystemTime()
  ) {
    self.clock = clock
    buffer = Mutex(MemoryBuffer(limits: limits))
  }

  /// Expires streams and reader deadlines until cancellation or graceful shutdown.
  package func run() async throws {
    await cancelWhenGracefulShutdown {
      while (try? await self.clock.sleep(until: self.clock.now + Self.sweepInterval)) != nil {
        self.sweep(at: self.clock.now)
      }
    }
  }

  func sweep(at now: Duration) {
    buffer.withLock { $0.expire(at: now) }
    waiters.expire(at: now)
  }

  package var statistics: BufferStatistics {
    var statistics = buffer.withLock { buffer in
      var statistics = BufferStatistics()
      statistics.openStreams = buffer.openCount
      statistics.bytes = buffer.cost
      statistics.lostEvents = buffer.lostEvents
      return statistics
    }
    statistics.waitingReaders = waiters.count
    return statistics
  }

  // MARK: Writing

  package func open(_ stream: StreamCipher) -> any EntrySink {
    buffer.withLock { $0.open(stream.name, owner: stream.owner, at: clock.now) }
    return Sink(name: stream.name, store: self)
  }

  private func append(_ entry: Entry, to name: StreamName) {
    let hasReaders = buffer.withLock { $0.append(entry, to: name) }
    if hasReaders { waiters.wake(name, upTo: entry.number) }
  }

  private func finish(_ name: StreamName) {
    buffer.withLock { $0.finish(name, at: clock.now) }
    waiters.wake(name)
  }

  private func timeSinceReader(of name: StreamName) -> Duration {
    buffer.withLock { $0.timeSinceReader(of: name, at: clock.now) }
  }

  // MARK: Reading

  package func pin(in name: StreamName, after position: UInt32) -> (any ReaderPin)? {
    Pin(in: name, of: self, after: position)
  }

  package func read(
    _ stream: StreamCipher, after position: UInt32
  ) async throws(ResumeError) -> EntryPage {
    let now = clock.now
    return try buffer.withLock { buffer throws(ResumeError) in
      try buffer.read(
        stream.name, owner: stream.owner, after: position, pollInterval: Self.pollInterval, at: now)
    }
  }

  package func wait(
    for name: StreamName, after position: UInt32, until deadline: Duration
  ) async throws(ResumeError) {
    try await waiters.wait(for: name, after: position, until: deadline) {
      self.buffer.withLock { buffer in
        // Do not wait for a removed stream: the next read reports it.
        buffer.last(of: name).map { $0 > position } ?? true
      }
    }
  }
}
