package import Logging
package import NIOCore
package import Redis
import ServiceLifecycle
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

  private static let tick = Duration.milliseconds(20)

  package let limits: BufferLimits
  package let clock: any StreamClock = SystemStreamClock()
  private let configuration: Configuration
  private let keys: RedisStreamKeys
  private let client: RedisClient
  private let waiters = EntryWaiters()
  private let outbox: RedisOutbox
  private let watcher: RedisStreamWatcher
  private let queueConfiguration: AppendQueue.Configuration
  private let sinks = Mutex<[StreamName: RedisSink]>([:])
  private let outages = Mutex(OutageLogThrottle())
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
    queueConfiguration = AppendQueue.Configuration(
      maximumBytes: limits.streamBytes, batchBytes: 64 << 10, batchEntries: 256,
      delay: .milliseconds(200), activeReaderDelay: Self.tick, readerTimeout: configuration.lease,
      heartbeatInterval: configuration.lease / 3,
      retryTimeout: .seconds(30))
    outbox = RedisOutbox(maximumBytes: limits.totalBytes, maximumBatches: 64)
    watcher = RedisStreamWatcher(
      connection: connection, eventLoopGroup: eventLoopGroup, sharedClient: client, keys: keys,
      waiters: waiters, maximumStreams: configuration.watchedStreams, clock: clock, logger: logger)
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

  package func open(_ name: StreamName, owner: OwnerTag) -> any EntrySink {
    let sink = RedisSink(name: name, owner: owner, queueConfiguration: queueConfiguration, clock: clock, outbox: outbox)
    sinks.withLock { $0[name] = sink }
    outbox.schedule(sink)
    return sink
  }

  /// - Returns: whether to come back soon.
  private func sendDueBatches(in group: inout DiscardingTaskGroup) -> Bool {
    let (batches, hasMore) = outbox.take(at: clock.now)
    for (sink, batch) in batches { group.addTask { await self.send(batch, of: sink) } }
    return hasMore
  }

  private func send(_ batch: AppendQueue.Batch, of sink: RedisSink) async {
    do throws(RedisError) {
      let reply = try await append(batch, of: sink)
      record(isUnavailable: false)
      sink.confirm(batch, readerIdleTime: reply)
      waiters.wake(sink.name, upTo: sink.stored)
    } catch {
      if error.kind != .cancelled { record(isUnavailable: true, error) }
      sink.fail()
    }
    outbox.settle(sink)
    if sink.isDone {
      sinks.withLock { $0[sink.name] = nil }
      // Whoever still waits has to look elsewhere from now on.
      waiters.wake(sink.name)
    }
  }

  private func record(isUnavailable: Bool, _ error: RedisError? = nil) {
    guard outages.withLock({ $0.record(isUnavailable: isUnavailable, at: clock.now) }) else { return }
    if let error {
      logger.warning(
        "Cannot write streams to Redis: they continue, but may not be resumable",
        metadata: ["reason": "\(error)"])
    } else {
      logger.info("Writing streams to Redis again")
    }
  }

  // MARK: Commands

  /// How long to wait before looking again for a stream that nobody knows: its id may have been
  /// faster than its first batch.
  private static let unknownStreamRetryDelays: [Duration] = [.milliseconds(100), .milliseconds(400)]

  /// - Returns: how long ago somebody read the stream; nil if nobody ever has.
  private func append(
    _ batch: AppendQueue.Batch, of sink: RedisSink
  ) async throws(RedisError) -> Duration? {
    // Until its end a stream is kept for as long as its writer is believed to live.
    let timeToLive =
      batch.isLast ? limits.timeToLive : max(limits.timeToLive, configuration.lease)
    var arguments: [RESPArgument] = [
      .bytes(ByteBuffer(bytes: sink.owner.bytes)),
      .integer(timeToLive.milliseconds), .integer(configuration.lease.milliseconds),
      .integer(Int64(limits.streamBytes)), .integer(Int64(limits.streamEvents)),
      .integer(batch.isLast ? 1 : 0), .integer(Int64(batch.first)),
    ]
    for entry in batch.entries { arguments.append(.bytes(ByteBuffer(bytes: entry.bytes))) }
    let reply = try await client.evaluate(
      RedisStreamScripts.append, keys: keys.both(sink.name), arguments: arguments,
      timeout: configuration.commandTimeout)
    guard let readerIdleTime = reply.array?.last?.integer, readerIdleTime >= 0 else { return nil }
    sink.record(readerPosition: UInt32(clamping: reply.array?.first?.integer ?? 0))
    return .milliseconds(readerIdleTime)
  }

  /// A stream is bounded by itself alone, and readers come from anywhere.
  package func pin(in name: StreamName, after position: UInt32) -> (any ReaderPin)? { nil }

  package var availableBytes: Int { .max }

  package func read(
    _ name: StreamName, owner: OwnerTag, after position: UInt32
  ) async throws(ResumeError) -> EntryPage {
    for pause in Self.unknownStreamRetryDelays {
      if let page = try await readPage(name, owner: owner, after: position) { return page }
      do { try await clock.sleep(until: clock.now + pause) } catch { throw .cancelled }
    }
    guard let page = try await readPage(name, owner: owner, after: position) else { throw .gone }
    return page
  }

  /// - Returns: nil if nobody knows the stream.
  private func readPage(
    _ name: StreamName, owner: OwnerTag, after position: UInt32
  ) async throws(ResumeError) -> EntryPage? {
    let sink = sinks.withLock { $0[name] }
    // Noted before Redis is asked: what it had then and does not show, it has forgotten.
    let stored = sink?.stored ?? 0
    let reply: RESPValue
    do throws(RedisError) {
      reply = try await client.evaluate(
        RedisStreamScripts.read, keys: keys.both(name),
        arguments: [
          .bytes(ByteBuffer(bytes: owner.bytes)), .integer(Int64(position)),
          .integer(Int64(limits.pageBytes)), .integer(Int64(limits.pageEvents)),
        ], timeout: configuration.commandTimeout)
    } catch {
      throw error.kind == .cancelled ? .cancelled : .unavailable(error.description)
    }
    guard let parts = reply.array, let status = parts.first?.string else {
      throw .unavailable("unexpected reply from Redis")
    }
    switch status {
    case "open":
      let page = try self.page(parts)
      // It has come back with what it had some time ago.
      if page.entries.isEmpty, position < stored { throw .gone }
      return page
    case "foreign": throw .wrongOwner
    case "gone": throw .gone
    default:
      guard let sink else { return nil }
      guard sink.owner == owner else { throw .wrongOwner }
      guard position >= stored else { throw .gone }
      // It is written here, and Redis has not heard of it yet.
      return EntryPage(entries: [], writer: .running(pollInterval: .milliseconds(100)))
    }
  }

  private func page(_ parts: [RESPValue]) throws(ResumeError) -> EntryPage {
    guard parts.count >= 3, let ended = parts[1].integer, let lease = parts[2].integer else {
      throw .unavailable("unexpected reply from Redis")
    }
    var entries: [SealedEntry] = []
    for index in stride(from: 3, to: parts.count - 1, by: 2) {
      guard let number = parts[index].string.flatMap(Self.number(ofEntry:)),
        let bytes = parts[index + 1].bytes
      else { throw .unreadable }
      entries.append(SealedEntry(number: number, bytes: Array(bytes.readableBytesView)))
    }
    let writer: EntryPage.Writer =
      if ended == 1 {
        .ended
      } else if lease <= 0 {
        .silent
      } else {
        // Half of a lease: a reader must not seem absent for a whole one.
        .running(pollInterval: min(.milliseconds(lease + 100), configuration.lease / 2))
      }
    return EntryPage(entries: entries, writer: writer)
  }

  /// The number in `<number>-0`.
  static func number(ofEntry id: String) -> UInt32? {
    id.firstIndex(of: "-").flatMap { UInt32(id[..<$0]) }
  }

  package func wait(
    for name: StreamName, after position: UInt32, until deadline: Duration
  ) async throws(ResumeError) {
    let sink = sinks.withLock { $0[name] }
    try await waiters.wait(
      for: name, after: position, until: deadline, isRemote: sink == nil
    ) {
      if let sink { return sink.stored > position || sink.isDone }
      self.watcher.readerDidStartWaiting(name, after: position)
      return false
    }
  }

  // MARK: Running

  private static let sweepInterval = Duration.seconds(1)

  /// Sends what is appended and wakes readers, until the task is cancelled or a graceful shutdown
  /// begins, which lets what was appended reach Redis first.
  ///
  /// End it after those who write, and before the client that it shares.
  package func run() async throws {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { await self.runUntilCancelled() }
      group.addTask {
        // Fails when the task is cancelled: then there is no time for more.
        guard (try? await gracefulShutdown()) != nil else { return }
        await self.flush()
      }
      await group.next()
      group.cancelAll()
    }
  }

  private func runUntilCancelled() async {
    await withDiscardingTaskGroup { group in
      group.addTask { await self.watcher.run() }
      group.addTask { await self.sweep() }
      for await _ in outbox.signals {
        while sendDueBatches(in: &group) {
          await pause(Self.tick)
          if Task.isCancelled { break }
        }
      }
      group.cancelAll()
    }
  }

  private func sweep() async {
    while !Task.isCancelled {
      await pause(Self.sweepInterval)
      let now = clock.now
      waiters.expire(at: now)
      let due = sinks.withLock { $0.values.filter { $0.isDue(at: now) } }
      for sink in due { outbox.schedule(sink) }
    }
  }

  /// Waits until Redis has everything, but not for long.
  private func flush() async {
    let deadline = clock.now + configuration.flushTimeout
    while outbox.isBusy, clock.now < deadline, !Task.isCancelled { await pause(Self.tick) }
  }

  /// Ends early only by cancellation.
  private func pause(_ duration: Duration) async {
    try? await clock.sleep(until: clock.now + duration)
  }
}


extension Duration {
  /// Whole milliseconds, at least one.
  var milliseconds: Int64 {
    let (seconds, attoseconds) = components
    return max(1, seconds * 1000 + attoseconds / 1_000_000_000_000_000)
  }
}

