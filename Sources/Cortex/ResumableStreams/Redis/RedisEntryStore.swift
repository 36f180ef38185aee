package import Logging
package import NIOCore
package import Redis
import Synchronization

/// Streams on a Redis server, for all replicas that use it; with persistence they survive its
/// restart.
///
/// **Writing.** Every stream has a queue in this process, bounded by what one stream may take, and
/// all queues together by ``BufferLimits/totalBytes``. They are emptied in batches: at most every
/// 20 ms while somebody reads the stream from the store, and every 200 ms otherwise, so that a stream
/// costs Redis five small scripts a second at most, however many tokens it has. While Redis is away
/// batches are tried again; what outgrows the queue is given up from its oldest end, the stream
/// itself goes on, and it can be resumed from what came later. The log says once that buffers do not
/// get through, and once that they do again.
///
/// **Reading.** Readers fetch pages over the shared connection. One that has all there is waits: for
/// the confirmation of the next batch if the stream is written in this process, else on a connection
/// of its own, where one `XREAD BLOCK` watches all such streams at once. The delay from one replica
/// to the other is that of the writer's batch plus a round trip, plus 10 µs for every stream watched
/// (a bound on what a thousand of them cost Redis). Every waiting reader looks again by itself every
/// few seconds: to show that it is there and to see that the writer is.
///
/// **Liveness.** A writer has a lease of 15 s and renews it every 5 s. When it has run out, readers
/// wait for 3 s more and are then told that the stream is gone.
///
/// One script uses the two keys of one stream, which share a hash tag; but watching names many
/// streams and blocks, so it takes a server that is asked directly, not a Redis Cluster or a proxy
/// that shares connections.
package final class RedisEntryStore: EntryStore {
  package struct Configuration: Sendable {
    /// In front of every key.
    package var keyPrefix = "cortex:"
    /// How long the server may take for one command.
    package var commandTimeout = Duration.seconds(2)
    /// How long a writer is believed to live without a word.
    package var lease = Duration.seconds(15)
    /// How long a graceful shutdown waits until Redis has everything.
    package var flushTimeout = Duration.seconds(2)
    /// How many streams one command watches; more are watched by turns.
    package var watchedStreams = 1000

    package init() {}
  }

  static let tick = Duration.milliseconds(20)

  package let limits: BufferLimits
  package let clock: any StreamClock = SystemStreamClock()
  let configuration: Configuration
  let keys: RedisStreamKeys
  let client: RedisClient
  let waiters = EntryWaiters()
  let outbox: RedisOutbox
  let watch: RedisWatch
  let terms: AppendQueue.Terms
  let sinks = Mutex<[StreamName: RedisSink]>([:])
  private let outages = Mutex(StoreOutages())
  private let logger: Logger

  /// - Parameters:
  ///   - client: shared with others; somebody else runs it.
  ///   - connection: the same server, for a second connection, which the store runs itself.
  package init(
    client: RedisClient, connection: RedisConfiguration, limits: BufferLimits = BufferLimits(),
    configuration: Configuration = Configuration(), eventLoopGroup: any EventLoopGroup,
    logger: Logger
  ) {
    self.client = client
    self.limits = limits
    self.configuration = configuration
    self.logger = logger
    keys = RedisStreamKeys(prefix: configuration.keyPrefix)
    terms = AppendQueue.Terms(
      maximumBytes: limits.streamBytes, batchBytes: 64 << 10, batchEntries: 256,
      delay: .milliseconds(200), attendedDelay: Self.tick, attention: configuration.lease,
      beat: configuration.lease / 3,
      patience: .seconds(30))
    outbox = RedisOutbox(maximumBytes: limits.totalBytes, maximumBatches: 64)
    watch = RedisWatch(
      connection: connection, eventLoopGroup: eventLoopGroup, bellClient: client, keys: keys,
      waiters: waiters, mostStreams: configuration.watchedStreams, clock: clock, logger: logger)
  }

  package var statistics: BufferStatistics {
    let sinks = sinks.withLock { Array($0.values) }
    var statistics = BufferStatistics()
    statistics.openStreams = sinks.count
    statistics.bytes = outbox.bytes
    statistics.lostEvents = outbox.lostEvents
    statistics.lag = sinks.map(\.lag).max() ?? .zero
    statistics.waitingReaders = waiters.count
    return statistics
  }

  // MARK: Writing

  package func open(_ name: StreamName, owner: OwnerMark) -> any EntrySink {
    let sink = RedisSink(name: name, owner: owner, terms: terms, clock: clock, outbox: outbox)
    sinks.withLock { $0[name] = sink }
    outbox.list(sink)
    return sink
  }

  /// - Returns: whether to come back soon.
  func sendWhatIsDue(in group: inout DiscardingTaskGroup) -> Bool {
    let (batches, isMore) = outbox.take(at: clock.now)
    for (sink, batch) in batches { group.addTask { await self.send(batch, of: sink) } }
    return isMore
  }

  private func send(_ batch: AppendQueue.Batch, of sink: RedisSink) async {
    do throws(RedisError) {
      let reply = try await append(batch, of: sink)
      note(isAway: false)
      sink.confirm(batch, silence: reply)
      waiters.wake(sink.name, upTo: sink.stored)
    } catch {
      if error.kind != .cancelled { note(isAway: true, error) }
      sink.fail()
    }
    outbox.settle(sink)
    if sink.isDone {
      sinks.withLock { $0[sink.name] = nil }
      // Whoever still waits has to look elsewhere from now on.
      waiters.wake(sink.name)
    }
  }

  private func note(isAway: Bool, _ error: RedisError? = nil) {
    guard outages.withLock({ $0.note(isAway: isAway, at: clock.now) }) else { return }
    if let error {
      logger.warning(
        "Streams do not reach Redis: they go on, but may not be resumable",
        metadata: ["reason": "\(error)"])
    } else {
      logger.info("Streams reach Redis again")
    }
  }
}
