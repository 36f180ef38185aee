import Logging
import NIOCore
import Redis
import Synchronization

/// Waits on Redis for the next entries of the streams that readers in this process wait for and that
/// other replicas write.
///
/// One `XREAD BLOCK` at a time, on a connection of its own, names all of them and this replica's
/// bell, which is rung from the shared connection when another stream has to be watched. It asks for
/// what lies behind a position, so nothing is missed between two of them. Entries themselves are not
/// used: readers fetch them, at their own pace.
final class RedisStreamWatcher: Sendable {
  private struct State {
    /// What the command that Redis is blocked on names; nil if there is none.
    var watched: [StreamName: UInt32]?
    var isWakeupPending = false
  }

  /// How long one command blocks at most, and so how long a lost bell delays a reader.
  private static let block = Duration.seconds(2)
  /// A pause per stream between two commands, which cost Redis time in proportion.
  private static let pausePerStream = Duration.microseconds(10)

  private let client: RedisClient
  private let sharedClient: RedisClient
  private let keys: RedisStreamKeys
  private let wakeupKey: String
  private let waiters: EntryWaiters
  /// More streams are watched by turns.
  private let maximumStreams: Int
  private let clock: any StreamClock
  private let state = Mutex(State())
  private let arrivals: AsyncStream<Void>
  private let arrival: AsyncStream<Void>.Continuation
  private let wakeups: AsyncStream<Void>
  private let wakeup: AsyncStream<Void>.Continuation

  init(
    connection: RedisConfiguration, eventLoopGroup: any EventLoopGroup, sharedClient: RedisClient,
    keys: RedisStreamKeys, waiters: EntryWaiters, maximumStreams: Int,
    clock: any StreamClock, logger: Logger
  ) {
    var connection = connection
    connection.clientName += "-watch"
    connection.stallLimit = max(connection.stallLimit, Self.block * 3)
    connection.silenceLimit = nil
    client = RedisClient(
      configuration: connection, eventLoopGroup: eventLoopGroup, logger: logger)
    self.sharedClient = sharedClient
    self.keys = keys
    wakeupKey = keys.wakeupKey((0..<12).map { _ in UInt8.random(in: 0...255) }.base64URL)
    self.waiters = waiters
    self.maximumStreams = maximumStreams
    self.clock = clock
    (arrivals, arrival) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    (wakeups, wakeup) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  /// A reader has begun to wait, and is among the waiters.
  func readerDidStartWaiting(_ name: StreamName, after position: UInt32) {
    let needsWakeup = state.withLock { state in
      guard let watched = state.watched, !state.isWakeupPending else { return false }
      if let from = watched[name], from <= position { return false }
      state.isWakeupPending = true
      return true
    }
    if needsWakeup { wakeup.yield() } else { arrival.yield() }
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
      // If it fails, the command that is to be ended ends by itself soon.
      _ = try? await sharedClient.evaluate(
        RedisStreamScripts.wakeup, keys: [wakeupKey], arguments: [.integer(60_000)],
        timeout: Self.block)
    }
  }

  private func watchStreams() async {
    var lastWakeupID = "0-0"
    for await _ in arrivals {
      while !Task.isCancelled, let streams = begin() {
        do throws(RedisError) {
          let reply = try await client.send(
            command(for: streams, lastWakeupID: lastWakeupID), timeout: Self.block + .seconds(3))
          end()
          lastWakeupID = wakeReaders(reply, of: streams) ?? lastWakeupID
          await pause(Self.pausePerStream * streams.count)
        } catch {
          end()
          // Readers look by themselves every few seconds, and meet the reason there.
          await pause(.milliseconds(200))
        }
      }
    }
  }

  /// Ends early only by cancellation, which the loop checks.
  private func pause(_ duration: Duration) async {
    try? await clock.sleep(until: clock.now + duration)
  }

  /// - Returns: what to watch; nil if there is nothing.
  private func begin() -> [StreamName: UInt32]? {
    state.withLock { state in
      var streams = waiters.remotePositions()
      if streams.isEmpty { return nil }
      if streams.count > maximumStreams {
        let some = streams.shuffled().prefix(maximumStreams)
        streams = Dictionary(uniqueKeysWithValues: some.map { ($0.key, $0.value) })
      }
      state.watched = streams
      return streams
    }
  }

  private func end() {
    state.withLock { state in
      state.watched = nil
      state.isWakeupPending = false
    }
  }

  private func command(for streams: [StreamName: UInt32], lastWakeupID: String) -> RESPCommand {
    // By turns means not for long.
    let block = streams.count < maximumStreams ? Self.block : .milliseconds(50)
    var command = RESPCommand(
      "XREAD", arguments: ["COUNT", 1, "BLOCK", .integer(block.milliseconds), "STREAMS"],
      capacity: 64 + 80 * (streams.count + 1))
    command.append(wakeupKey)
    for name in streams.keys { command.append(keys.entries(of: name)) }
    command.append(lastWakeupID)
    for position in streams.values { command.append("\(position)-0") }
    return command
  }

  /// Wakes readers.
  ///
  /// - Returns: the id of the last ring, if there was one.
  private func wakeReaders(_ reply: RESPValue, of streams: [StreamName: UInt32]) -> String? {
    // Version 3 answers with a map, version 2 with pairs.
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
