package import Core
package import Logging
import NIOCore
package import Redis
import ServiceLifecycle
import Synchronization

/// Buffers the encrypted events (entries) of streamed responses in Redis, so that a client (a
/// reader) can resume on any replica. With persistence, they survive a Redis restart.
///
/// **Writing.** Each stream has a bounded local queue; ``BufferLimits/totalBytes`` bounds their
/// sum. Batches are sent at most every 20 ms while the stream has a reader, and otherwise when
/// full or after 200 ms. With hundreds of streams that delay grows, up to a second. During an outage,
/// batches are retried and a full queue drops its oldest entries. The stream continues and can be
/// resumed from later events. The same holds while the server is close to its `maxmemory`.
///
/// **Reading.** Readers fetch pages over the shared connection. A reader that has caught up waits
/// for the next confirmed batch if the writer is local. Otherwise `RedisStreamWatcher` wakes it.
/// Waiting readers also read every few seconds, to record their activity and check the writer's
/// lease.
///
/// **Liveness.** A writer renews its 15 s lease every 5 s. Readers fail 3 s after it expires.
package final class RedisEntryStore: EntryStore {
  package struct Configuration: Sendable {
    package var keyPrefix = "cortex:"
    /// The timeout of one Redis command.
    package var commandTimeout = Duration.seconds(2)
    /// How long a writer counts as alive without a heartbeat.
    package var lease = Duration.seconds(15)
    /// How long a graceful shutdown waits for queued entries to be stored.
    package var flushTimeout = Duration.seconds(2)

    package init() {}
  }

  private static let sendInterval = Duration.milliseconds(20)

  private let limits: BufferLimits
  package let clock: any TimeSource = SystemTime()
  private let configuration: Configuration
  let keys: RedisStreamKeys
  private let client: RedisClient
  private let waiters = EntryWaiters()
  let outbox: RedisOutbox
  private let watcher: RedisStreamWatcher
  private let queueConfiguration: AppendQueue.Configuration
  private let sinks = Mutex<[StreamName: RedisSink]>([:])
  private let outages = Mutex(OutageLogThrottle())
  private let executor: (any TaskExecutor)?
  private let logger: Logger

  /// - Parameter client: A shared client, which the caller runs.
  /// - Parameter executor: Runs the background work, such as encrypting and sending batches; `nil`
  ///   for the global executor.
  package init(
    client: RedisClient, limits: BufferLimits = BufferLimits(),
    configuration: Configuration = Configuration(),
    executor: (any TaskExecutor)? = nil, logger: Logger
  ) {
    self.client = client
    self.limits = limits
    self.configuration = configuration
    self.executor = executor
    self.logger = logger
    keys = RedisStreamKeys(prefix: configuration.keyPrefix)
    queueConfiguration = AppendQueue.Configuration(
      maximumBytes: limits.streamBytes, batchBytes: 64 << 10, batchEntries: 256,
      delay: .milliseconds(200), activeReaderDelay: Self.sendInterval,
      readerTimeout: configuration.lease,
      heartbeatInterval: configuration.lease / 3,
      retryTimeout: .seconds(30))
    outbox = RedisOutbox(maximumBytes: limits.totalBytes, maximumBatches: 64)
    watcher = RedisStreamWatcher(client: client, keys: keys, waiters: waiters, clock: clock)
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

  package func open(_ stream: StreamCipher) -> any EntrySink {
    let sink = RedisSink(
      cipher: stream, configuration: queueConfiguration, clock: clock, outbox: outbox)
    sinks.withLock { $0[stream.name] = sink }
    outbox.schedule(sink)
    return sink
  }

  /// Starts sending the batches that are due. Returns whether more are scheduled.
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
      waiters.wake(sink.cipher.name, upTo: sink.stored)
    } catch {
      if error.kind != .cancelled { record(isUnavailable: true, error) }
      sink.fail()
    }
    outbox.settle(sink)
    if sink.isDone {
      sinks.withLock { $0[sink.cipher.name] = nil }
      // Remaining readers must now wait on Redis instead of the local sink.
      waiters.wake(sink.cipher.name)
    }
  }

  private func record(isUnavailable: Bool, _ error: RedisError? = nil) {
    guard outages.withLock({ $0.record(isUnavailable: isUnavailable, at: clock.now) }) else {
      return
    }
    if let error {
      logger.warning(
        "Cannot write streams to Redis: they continue, but may not be resumable",
        metadata: ["reason": "\(error)"])
    } else {
      logger.info("Writing streams to Redis again")
    }
  }

  // MARK: Commands

  /// Delays between reads of an unknown stream, whose ID may arrive before its first batch.
  private static let unknownStreamRetryDelays: [Duration] = [
    .milliseconds(100), .milliseconds(400),
  ]

  /// Encrypts and stores a batch. Returns the time since the last read, or nil if there was none.
  private func append(
    _ batch: AppendQueue.Batch, of sink: RedisSink
  ) async throws(RedisError) -> Duration? {
    // An open stream must not expire before its writer's lease.
    let timeToLive =
      batch.isLast ? limits.timeToLive : max(limits.timeToLive, configuration.lease)
    var arguments: [RESPArgument] = [
      .bytes(ByteBuffer(bytes: sink.cipher.owner.bytes)),
      .integer(max(1, timeToLive.inMilliseconds)),
      .integer(max(1, configuration.lease.inMilliseconds)),
      .integer(Int64(limits.streamBytes)), .integer(Int64(limits.streamEvents)),
      .integer(batch.isLast ? 1 : 0), .integer(Int64(batch.first)),
    ]
    for entry in batch.entries {
      // An entry that cannot be encrypted keeps its number, and readers find it unreadable.
      arguments.append(.bytes(ByteBuffer(bytes: sink.cipher.seal(entry) ?? [])))
    }
    let reply = try await client.evaluate(
      RedisStreamScripts.append, keys: keys.all(sink.cipher.name), arguments: arguments,
      timeout: configuration.commandTimeout)
    guard let readerIdleTime = reply.array?.last?.integer, readerIdleTime >= 0 else { return nil }
    sink.record(readerPosition: UInt32(clamping: reply.array?.first?.integer ?? 0))
    return .milliseconds(readerIdleTime)
  }

  /// Returns nil: no stream in Redis evicts the entries of another.
  package func pin(in name: StreamName, after position: UInt32) -> (any ReaderPin)? { nil }

  package func read(
    _ stream: StreamCipher, after position: UInt32
  ) async throws(ResumeError) -> EntryPage {
    for pause in Self.unknownStreamRetryDelays {
      if let page = try await readPage(stream, after: position) { return page }
      do { try await clock.sleep(until: clock.now + pause) } catch { throw .cancelled }
    }
    guard let page = try await readPage(stream, after: position) else { throw .gone }
    return page
  }

  /// Reads a page. Returns nil if neither Redis nor this process knows the stream.
  private func readPage(
    _ stream: StreamCipher, after position: UInt32
  ) async throws(ResumeError) -> EntryPage? {
    let (name, owner) = (stream.name, stream.owner)
    let sink = sinks.withLock { $0[name] }
    // Read before the request: if the reply lacks an entry confirmed by now, Redis lost it.
    let stored = sink?.stored ?? 0
    let reply: RESPValue
    do throws(RedisError) {
      reply = try await client.evaluate(
        RedisStreamScripts.read, keys: keys.all(name),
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
      let page = try self.page(parts, of: stream)
      // Redis restarted with older data.
      if page.entries.isEmpty, position < stored { throw .gone }
      return page
    case "foreign": throw .wrongOwner
    case "gone": throw .gone
    default:
      guard let sink else { return nil }
      guard sink.cipher.owner == owner else { throw .wrongOwner }
      guard position >= stored else { throw .gone }
      // The writer is local and its first batch has not reached Redis yet.
      return EntryPage(entries: [], writer: .running(pollInterval: .milliseconds(100)))
    }
  }

  private func page(_ parts: [RESPValue], of stream: StreamCipher) throws(ResumeError) -> EntryPage
  {
    guard parts.count >= 3, let ended = parts[1].integer, let lease = parts[2].integer else {
      throw .unavailable("unexpected reply from Redis")
    }
    var entries: [Entry] = []
    for index in stride(from: 3, to: parts.count - 1, by: 2) {
      guard let number = parts[index].string.flatMap(Self.number(ofEntry:)),
        let bytes = parts[index + 1].bytes
      else { throw .unreadable }
      let entry = stream.open(Array(bytes.readableBytesView), number: number)
      entries.append(entry ?? Entry(number: number, kind: .corrupt, payload: []))
    }
    let writer: EntryPage.Writer =
      if ended == 1 {
        .ended
      } else if lease <= 0 {
        .leaseExpired
      } else {
        // Poll at least twice per lease, so that the writer sees the reader as active.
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
      self.watcher.readerDidStartWaiting()
      return false
    }
  }

  // MARK: Running

  private static let sweepInterval = Duration.seconds(1)

  /// Sends batches and wakes readers until cancellation or graceful shutdown, which flushes first.
  ///
  /// Shut it down after the writers and before the shared client.
  package func run() async throws {
    await withTaskGroup(of: Void.self) { group in
      group.addTask(executorPreference: executor) { await self.runUntilCancelled() }
      group.addTask {
        // Throws on cancellation, which skips the flush.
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
          await pause(Self.sendInterval)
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

  /// Waits for all queued entries to be stored, up to `flushTimeout`.
  private func flush() async {
    let deadline = clock.now + configuration.flushTimeout
    while outbox.isBusy, clock.now < deadline, !Task.isCancelled { await pause(Self.sendInterval) }
  }

  /// Sleeps, and returns early if the task is cancelled.
  private func pause(_ duration: Duration) async {
    try? await clock.sleep(until: clock.now + duration)
  }
}
