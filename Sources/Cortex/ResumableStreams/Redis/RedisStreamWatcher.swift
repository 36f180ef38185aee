import Core
import Logging
import NIOCore
import Redis
import Synchronization

/// Wakes this replica's readers (clients resuming a response) when another replica appends events.
///
/// One `XREAD BLOCK` on a dedicated connection watches all awaited streams and this replica's
/// wakeup key. Writing to that key interrupts the call so that a stream can be added. Each call
/// starts from the readers' positions, so nothing is missed between calls. Readers fetch the
/// entries themselves.
final class RedisStreamWatcher: Sendable {
  private struct State {
    /// The streams and positions of the `XREAD` in flight, if any.
    var watched: [StreamName: UInt32]?
    var isWakeupPending = false
  }

  /// The `XREAD` timeout, which bounds the delay after a lost wakeup.
  private static let blockTimeout = Duration.seconds(2)
  /// The delay between calls per watched stream. Limits the load on Redis.
  private static let pausePerStream = Duration.microseconds(10)

  private let client: RedisClient
  private let sharedClient: RedisClient
  private let keys: RedisStreamKeys
  private let wakeupKey: String
  private let waiters: EntryWaiters
  /// Beyond this limit, each call watches a random sample.
  private let maximumStreams: Int
  private let clock: any TimeSource
  private let state = Mutex(State())
  private let newReaderSignals: AsyncStream<Void>
  private let newReaderSignal: AsyncStream<Void>.Continuation
  private let wakeups: AsyncStream<Void>
  private let wakeup: AsyncStream<Void>.Continuation

  init(
    connection: RedisConfiguration, eventLoopGroup: any EventLoopGroup, sharedClient: RedisClient,
    keys: RedisStreamKeys, waiters: EntryWaiters, maximumStreams: Int,
    clock: any TimeSource, logger: Logger
  ) {
    var connection = connection
    connection.clientName += "-watch"
    connection.stallTimeout = max(connection.stallTimeout, Self.blockTimeout * 3)
    connection.unresponsiveTimeout = nil
    client = RedisClient(
      configuration: connection, eventLoopGroup: eventLoopGroup, logger: logger)
    self.sharedClient = sharedClient
    self.keys = keys
    wakeupKey = keys.wakeupKey((0..<12).map { _ in UInt8.random(in: 0...255) }.base64URL)
    self.waiters = waiters
    self.maximumStreams = maximumStreams
    self.clock = clock
    (newReaderSignals, newReaderSignal) = AsyncStream.makeStream(
      bufferingPolicy: .bufferingNewest(1))
    (wakeups, wakeup) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  /// Ensures that the stream is watched. The reader must already be registered in `waiters`.
  func readerDidStartWaiting(_ name: StreamName, after position: UInt32) {
    let needsWakeup = state.withLock { state in
      guard let watched = state.watched, !state.isWakeupPending else { return false }
      if let from = watched[name], from <= position { return false }
      state.isWakeupPending = true
      return true
    }
    if needsWakeup { wakeup.yield() } else { newReaderSignal.yield() }
  }

  func run() async {
    await withDiscardingTaskGroup { group in
      group.addTask { await self.client.runUntilCancelled() }
      group.addTask { await self.sendWakeups() }
      await watchStreams()
      group.cancelAll()
    }
  }

  private func sendWakeups() async {
    for await _ in wakeups {
      // On failure, the `XREAD` soon times out anyway.
      _ = try? await sharedClient.evaluate(
        RedisStreamScripts.wakeup, keys: [wakeupKey], arguments: [.integer(60_000)],
        timeout: Self.blockTimeout)
    }
  }

  private func watchStreams() async {
    var lastWakeupID = "0-0"
    for await _ in newReaderSignals {
      while !Task.isCancelled, let streams = beginRead() {
        do throws(RedisError) {
          let reply = try await client.send(
            command(for: streams, lastWakeupID: lastWakeupID),
            timeout: Self.blockTimeout + .seconds(3))
          endRead()
          lastWakeupID = wakeReaders(reply, of: streams) ?? lastWakeupID
          await pause(Self.pausePerStream * streams.count)
        } catch {
          endRead()
          // Readers poll every few seconds and see the error themselves.
          await pause(.milliseconds(200))
        }
      }
    }
  }

  /// Sleeps, and returns early if the task is cancelled.
  private func pause(_ duration: Duration) async {
    try? await clock.sleep(until: clock.now + duration)
  }

  /// Selects the streams for the next `XREAD`. Returns nil if no reader is waiting.
  private func beginRead() -> [StreamName: UInt32]? {
    state.withLock { state in
      var streams = waiters.remotePositions()
      if streams.isEmpty { return nil }
      if streams.count > maximumStreams {
        let sample = streams.shuffled().prefix(maximumStreams)
        streams = Dictionary(uniqueKeysWithValues: sample.map { ($0.key, $0.value) })
      }
      state.watched = streams
      return streams
    }
  }

  private func endRead() {
    state.withLock { state in
      state.watched = nil
      state.isWakeupPending = false
    }
  }

  private func command(for streams: [StreamName: UInt32], lastWakeupID: String) -> RESPCommand {
    // Block only briefly when watching a sample.
    let blockTimeout = streams.count < maximumStreams ? Self.blockTimeout : .milliseconds(50)
    var command = RESPCommand(
      "XREAD",
      arguments: ["COUNT", 1, "BLOCK", .integer(max(1, blockTimeout.inMilliseconds)), "STREAMS"],
      capacity: 64 + 80 * (streams.count + 1))
    command.append(wakeupKey)
    for name in streams.keys { command.append(keys.entries(of: name)) }
    command.append(lastWakeupID)
    for position in streams.values { command.append("\(position)-0") }
    return command
  }

  /// Wakes the readers of the streams in `reply`. Returns the last wakeup's ID, if any.
  private func wakeReaders(_ reply: RESPValue, of streams: [StreamName: UInt32]) -> String? {
    // RESP3 replies with a map, RESP2 with pairs.
    let found: [(String?, RESPValue)] =
      if case .map(let entries) = reply {
        entries.map { ($0.key.string, $0.value) }
      } else {
        (reply.array ?? []).compactMap { $0.array }.filter { $0.count == 2 }.map {
          ($0[0].string, $0[1])
        }
      }
    guard !found.isEmpty else { return nil }
    let names = Dictionary(
      uniqueKeysWithValues: streams.keys.map { (keys.entries(of: $0), $0) })
    var lastWakeupID: String?
    for case (let key?, let entries) in found {
      guard let id = entries.array?.last?.array?.first?.string else { continue }
      if key == wakeupKey {
        lastWakeupID = id
      } else if let name = names[key], let number = RedisEntryStore.number(ofEntry: id) {
        waiters.wake(name, upTo: number)
      }
    }
    return lastWakeupID
  }
}
