import Core
import Synchronization

/// Queues the events (entries) of one streamed response for Redis. It is a thread-safe
/// `AppendQueue` that tells `outbox`, the scheduler of all such queues, when it has data to send.
final class RedisSink: EntrySink {
  let cipher: StreamCipher
  private let queue: Mutex<AppendQueue>
  private let clock: any TimeSource
  private let outbox: RedisOutbox
  /// Whether the stream is fully stored or the latest attempt failed.
  private let isSettled = Observed(false)
  private let readerPosition = Atomic<UInt32>(0)

  init(
    cipher: StreamCipher, configuration: AppendQueue.Configuration, clock: any TimeSource,
    outbox: RedisOutbox
  ) {
    self.cipher = cipher
    self.clock = clock
    self.outbox = outbox
    queue = Mutex(AppendQueue(configuration: configuration, now: clock.now))
  }

  func append(_ entry: Entry) {
    let wasEmpty = update { [clock] queue in
      defer { queue.append(entry, at: clock.now) }
      return queue.bytes == 0
    }
    if outbox.isOverLimit { update { $0.dropAll() } }
    // Otherwise it is already scheduled, or will be when its batch in flight ends.
    if wasEmpty { outbox.schedule(self) }
  }

  func finish() {
    update { [clock] in $0.finish(at: clock.now) }
    outbox.schedule(self)
  }

  func waitUntilStored(within limit: Duration) async {
    _ = try? await withDeadline(.now + limit) { try await self.isSettled.first { $0 ? true : nil } }
  }

  var timeSinceReader: Duration { queue.withLock { clock.now - $0.readAt } }

  func pollReaderPosition() -> UInt32 {
    queue.withLock { $0.requestReaderStatus(at: clock.now) }
    outbox.schedule(self)
    return readerPosition.load(ordering: .relaxed)
  }

  func record(readerPosition position: UInt32) {
    readerPosition.store(position, ordering: .relaxed)
  }

  /// The number of the last entry that Redis has confirmed.
  var stored: UInt32 { queue.withLock { $0.stored } }

  var isDone: Bool { queue.withLock { $0.isDone } }

  var lag: Duration { queue.withLock { $0.lag(at: clock.now) } }

  // MARK: Sending

  func take(at now: Duration, canSend: Bool, minimumDelay: Duration) -> AppendQueue.Decision {
    queue.withLock { $0.take(at: now, canSend: canSend, minimumDelay: minimumDelay) }
  }

  /// Whether a batch or heartbeat is due.
  func isDue(at now: Duration) -> Bool {
    queue.withLock { queue in queue.due().map { $0 <= now } ?? false }
  }

  func confirm(_ batch: AppendQueue.Batch, readerIdleTime: Duration?) {
    update { [clock] in $0.confirm(batch, readerIdleTime: readerIdleTime, at: clock.now) }
  }

  func fail() { update { [clock] in $0.fail(at: clock.now) } }

  /// Mutates the queue and updates the outbox's totals.
  private func update<Result: Sendable>(_ body: @Sendable (inout AppendQueue) -> Result) -> Result {
    let (result, bytes, lost, isSettled) = queue.withLock { queue -> (Result, Int, Int, Bool?) in
      let before = (queue.bytes, queue.lostEvents, queue.isSettled)
      let result = body(&queue)
      return (
        result, queue.bytes - before.0, queue.lostEvents - before.1,
        queue.isSettled == before.2 ? nil : queue.isSettled
      )
    }
    outbox.record(bytes: bytes, lostEvents: lost)
    // Safe outside the lock: only a batch's outcome changes this, and one batch is in flight.
    if let isSettled { self.isSettled.update { $0 = isSettled } }
    return result
  }
}
