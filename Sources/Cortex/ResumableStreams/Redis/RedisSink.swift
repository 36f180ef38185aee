import Core
import Synchronization

/// The writer's end of a stream whose entries go to Redis.
final class RedisSink: EntrySink {
  let name: StreamName
  let owner: OwnerMark
  private let queue: Mutex<AppendQueue>
  private let clock: any StreamClock
  private let outbox: RedisOutbox
  /// Nothing is left to wait for: all is stored, or the store is away.
  private let isOver = Observed(false)
  private let readerPosition = Atomic<UInt32>(0)

  init(
    name: StreamName, owner: OwnerMark, terms: AppendQueue.Terms, clock: any StreamClock,
    outbox: RedisOutbox
  ) {
    self.name = name
    self.owner = owner
    self.clock = clock
    self.outbox = outbox
    queue = Mutex(AppendQueue(terms: terms, now: clock.now))
  }

  func append(_ entry: SealedEntry) {
    change { [clock] in $0.append(entry, at: clock.now) }
    if outbox.isOverfull { change { $0.giveUp() } }
    outbox.list(self)
  }

  func finish() {
    change { [clock] in $0.finish(at: clock.now) }
    outbox.list(self)
  }

  func untilStored() async {
    // Fails by cancellation only.
    _ = try? await isOver.first { $0 ? true : nil }
  }

  var timeSinceReader: Duration { queue.withLock { clock.now - $0.readAt } }

  func pollReaderPosition() -> UInt32 {
    queue.withLock { $0.askAboutReader(at: clock.now) }
    outbox.list(self)
    return readerPosition.load(ordering: .relaxed)
  }

  func note(readerPosition position: UInt32) { readerPosition.store(position, ordering: .relaxed) }

  /// The last entry that Redis has.
  var stored: UInt32 { queue.withLock { $0.stored } }

  var isDone: Bool { queue.withLock { $0.isDone } }

  var lag: Duration { queue.withLock { $0.lag(at: clock.now) } }

  // MARK: For the outbox

  func take(at now: Duration, ifRoom hasRoom: Bool) -> AppendQueue.Decision {
    queue.withLock { $0.take(at: now, ifRoom: hasRoom) }
  }

  /// Whether there is something to send, be it only that the writer lives.
  func isDue(at now: Duration) -> Bool {
    queue.withLock { queue in queue.due.map { $0 <= now } ?? false }
  }

  func confirm(_ batch: AppendQueue.Batch, silence: Duration?) {
    change { [clock] in $0.confirm(batch, silence: silence, at: clock.now) }
  }

  func fail() { change { [clock] in $0.fail(at: clock.now) } }

  /// Changes the queue and tells the outbox what that means for all of them.
  private func change(_ body: @Sendable (inout AppendQueue) -> Void) {
    let (bytes, lost, isOver) = queue.withLock { queue -> (Int, Int, Bool?) in
      let before = (queue.bytes, queue.lostEvents, queue.isOver)
      body(&queue)
      return (
        queue.bytes - before.0, queue.lostEvents - before.1,
        queue.isOver == before.2 ? nil : queue.isOver
      )
    }
    outbox.note(bytes: bytes, lostEvents: lost)
    // Only the fate of a batch changes it, and there is one batch at a time.
    if let isOver { self.isOver.update { $0 = isOver } }
  }
}
