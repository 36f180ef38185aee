import Core
import Redis

/// Wakes this replica's readers (clients resuming a response) when another replica appends events.
///
/// While any reader waits, it polls the number of each awaited stream's last entry with one `MGET`.
/// A blocking read could not span the slots of a cluster. Readers fetch the entries themselves.
struct RedisStreamWatcher: Sendable {
  /// The pause grows while no stream changes.
  private static let pauses = Duration.milliseconds(10)...Duration.milliseconds(50)
  /// Limits the load on Redis.
  private static let pausePerStream = Duration.microseconds(50)
  private static let timeout = Duration.seconds(2)

  let client: RedisClient
  let keys: RedisStreamKeys
  let waiters: EntryWaiters
  let clock: any TimeSource
  private let newReaders = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

  /// Starts to poll. The reader must already be registered in `waiters`.
  func readerDidStartWaiting() { newReaders.continuation.yield() }

  func run() async {
    var backoff = Backoff(Self.pauses)
    var previous: [RESPValue] = []
    for await _ in newReaders.stream {
      while !Task.isCancelled, case let names = waiters.remoteStreams(), !names.isEmpty {
        let numbers = await wakeReaders(of: names)
        if exchange(&previous, with: numbers) != numbers { backoff.reset() }
        let pause = max(backoff.next(), Self.pausePerStream * names.count)
        try? await clock.sleep(until: clock.now + pause)
      }
    }
  }

  /// Returns the number of each stream's last entry.
  private func wakeReaders(of names: [StreamName]) async -> [RESPValue] {
    let command = RESPCommand("MGET", arguments: names.map { .string(keys.lastNumber(of: $0)) })
    // Readers also read every few seconds, and so see an error themselves.
    let numbers = try? await client.send(command, timeout: Self.timeout).array
    for (name, number) in zip(names, numbers ?? []) {
      waiters.wake(name, upTo: UInt32(clamping: number.integer ?? 0))
    }
    return numbers ?? []
  }
}
