import Metrics
import PodContract
import Redis

/// A client of one Redis server that stores locks or semaphores. It records latency and error
/// metrics.
struct RedisNode: Sendable {
  let client: any RedisConnection
  let address: String
  private let errors: Counter
  private let duration: Metrics.Timer

  init(client: any RedisConnection) {
    self.client = client
    address = client.address.description
    let dimensions = [("node", address)]
    errors = Counter(label: "lock_store_errors_total", dimensions: dimensions)
    duration = Timer(label: "lock_store_duration_seconds", dimensions: dimensions)
  }

  func run(
    _ script: RedisScript, _ keys: [String], _ arguments: [String], _ timeout: Duration
  ) async throws(RedisError) -> RESPValue {
    try await measured { () async throws(RedisError) in
      try await client.evaluate(
        script, keys: keys, arguments: arguments.map { .string($0) }, timeout: timeout)
    }
  }

  func send(_ command: RESPCommand, _ timeout: Duration) async throws(RedisError) -> RESPValue {
    try await measured { () async throws(RedisError) in
      try await client.send(command, timeout: timeout)
    }
  }

  func ping(timeout: Duration) async throws(RedisError) {
    _ = try await send(RESPCommand("PING"), timeout)
  }

  private func measured(
    _ body: () async throws(RedisError) -> RESPValue
  ) async throws(RedisError) -> RESPValue {
    let start = ContinuousClock.now
    do throws(RedisError) {
      let reply = try await body()
      duration.record(duration: ContinuousClock.now - start)
      return reply
    } catch {
      if error.kind != .cancelled { errors.increment() }
      throw error
    }
  }

  /// Returns the locks or semaphores whose Redis keys have the given prefix and type.
  ///
  /// - Parameters:
  ///   - timeout: Returns the time limit for the next `SCAN`.
  ///   - parse: Maps a Redis key to a lock or semaphore, or to nil to skip it.
  func scanKeys(
    prefix: String, type: String, timeout: () -> Duration, parse: (String) -> NamespacedKey?
  ) async throws(RedisError) -> Set<NamespacedKey> {
    var keys: Set<NamespacedKey> = []
    var cursor = "0"
    // Escape the characters that SCAN treats as a pattern.
    let pattern = prefix.map { "*?[]\\^".contains($0) ? "\\\($0)" : "\($0)" }.joined() + "*/*"
    repeat {
      let reply = try await send(
        RESPCommand(
          "SCAN", .string(cursor), "MATCH", .string(pattern), "COUNT", "1000", "TYPE",
          .string(type)),
        timeout())
      cursor = reply.array?.first?.string ?? "0"
      keys.formUnion((reply.array?.last?.array ?? []).compactMap { $0.string.flatMap(parse) })
    } while cursor != "0"
    return keys
  }
}

extension RedisError {
  /// The error's message and cause, without the server's address.
  var reason: String {
    guard let cause else { return message }
    return "\(message): \((cause as? RedisError)?.message ?? "\(cause)")"
  }
}
