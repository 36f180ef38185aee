import Synchronization

/// Tracks the sinks (per-response write queues) that have events to send to Redis, and their size.
///
/// `RedisEntryStore` polls it while any sink is scheduled, and otherwise waits for `signals`.
final class RedisOutbox: Sendable {
  private struct State {
    /// The sinks that were scheduled since the last poll.
    var scheduled: [ObjectIdentifier: RedisSink] = [:]
    var batchesInFlight = 0
  }

  /// Sinks in the order in which they were scheduled, so that none starves while batches are scarce.
  private struct WaitQueue {
    private var sinks: [RedisSink] = []
    private var members: Set<ObjectIdentifier> = []

    var count: Int { sinks.count }
    var isEmpty: Bool { sinks.isEmpty }

    /// Does nothing if the sink is already queued.
    mutating func append(_ sink: RedisSink) {
      if members.insert(ObjectIdentifier(sink)).inserted { sinks.append(sink) }
    }

    /// Visits the sinks in order, and keeps those for which `isKept` returns true.
    mutating func keep(where isKept: (RedisSink) -> Bool) {
      sinks = sinks.filter { sink in
        if isKept(sink) { return true }
        members.remove(ObjectIdentifier(sink))
        return false
      }
    }
  }

  private let state = Mutex(State())
  /// The sinks whose batch was not sent at the last poll. They have a lock of their own, so that
  /// scanning them never blocks an event loop that appends an event.
  private let waiting = Mutex(WaitQueue())
  private let queuedBytes = Atomic<Int>(0)
  private let lost = Atomic<Int>(0)
  private let maximumBytes: Int
  private let maximumBatches: Int
  /// Yields when the first sink since the last poll is scheduled.
  let signals: AsyncStream<Void>
  private let signal: AsyncStream<Void>.Continuation

  init(maximumBytes: Int, maximumBatches: Int) {
    self.maximumBytes = maximumBytes
    self.maximumBatches = maximumBatches
    (signals, signal) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  var bytes: Int { queuedBytes.load(ordering: .relaxed) }
  var lostEvents: Int { lost.load(ordering: .relaxed) }
  var isOverLimit: Bool { bytes > maximumBytes }

  /// Whether any entry is queued or in flight.
  var isBusy: Bool {
    bytes > 0
      || waiting.withLock { waiting in
        !waiting.isEmpty || state.withLock { !$0.scheduled.isEmpty || $0.batchesInFlight > 0 }
      }
  }

  func record(bytes: Int, lostEvents: Int) {
    if bytes != 0 { queuedBytes.add(bytes, ordering: .relaxed) }
    if lostEvents != 0 { lost.add(lostEvents, ordering: .relaxed) }
  }

  func schedule(_ sink: RedisSink) {
    let isFirst = state.withLock { state in
      let isFirst = state.scheduled.isEmpty
      state.scheduled[ObjectIdentifier(sink)] = sink
      return isFirst
    }
    if isFirst { signal.yield() }
  }

  /// Returns the batches that are due, and whether any sink remains scheduled.
  func take(at now: Duration) -> (batches: [(RedisSink, AppendQueue.Batch)], hasMore: Bool) {
    waiting.withLock { waiting in
      let (scheduled, capacity) = state.withLock { state in
        (exchange(&state.scheduled, with: [:]), maximumBatches - state.batchesInFlight)
      }
      for sink in scheduled.values { waiting.append(sink) }
      // A command costs far more than an entry. So with many streams, batches grow instead of
      // becoming more frequent: about 1,000 are sent per second, until each covers a second.
      let minimumDelay = min(.milliseconds(waiting.count), Duration.seconds(1))
      var batches: [(RedisSink, AppendQueue.Batch)] = []
      waiting.keep { sink in
        switch sink.take(at: now, canSend: batches.count < capacity, minimumDelay: minimumDelay) {
        case .send(let batch):
          batches.append((sink, batch))
          return false
        case .later: return true
        case .nothing: return false
        }
      }
      return state.withLock { state in
        state.batchesInFlight += batches.count
        return (batches, !waiting.isEmpty || !state.scheduled.isEmpty)
      }
    }
  }

  /// Records that a batch succeeded or failed.
  func settle(_ sink: RedisSink) {
    state.withLock { $0.batchesInFlight -= 1 }
    if !sink.isDone { schedule(sink) }
  }
}
