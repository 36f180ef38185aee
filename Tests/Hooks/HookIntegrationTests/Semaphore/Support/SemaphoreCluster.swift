import AsyncHTTPClient
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

extension LocalCluster.Settings {
  /// Configures only the semaphore webhook, with one Redis server.
  ///
  /// - Parameter staleAfter: A busy machine can delay a heartbeat by seconds, so use a short value
  ///   only if the test needs a reclaim.
  mutating func guardWithPermits(
    heartbeat: Int = 1, staleAfter: Int = 600, replicas: Int = 1, _ arguments: [String] = []
  ) {
    redisCount = 1
    let times = [
      "--heartbeat-interval-seconds", "\(heartbeat)", "--stale-threshold-seconds", "\(staleAfter)",
      // A shorter claim would be backdated, and look stale to a command with the default threshold.
      "--claim-seconds", "\(staleAfter)",
    ]
    hooks = [.init(.atLeastSemaphore, arguments: times + arguments, replicas: replicas)]
  }
}

/// A semaphore's counts, read directly from the store.
struct RawCounts: Sendable, Hashable {
  let queue: Int
  let inFlight: Int
}

extension LocalCluster {
  /// The Redis server that stores the permits.
  var queue: RedisServer { redis[0] }

  /// Runs a command with `redis-cli`. Returns one line per reply value, and an empty line for nil.
  @discardableResult
  func redisCLI(_ server: RedisServer, _ words: String...) async throws -> [String] {
    let process = try await processes.start(
      LocalProcess.Command(
        name: "redis-cli \(words[0])", executable: "redis-cli",
        arguments: ["-p", "\(server.port)"] + words,
        installHint: "install it (Debian: apt-get install redis-tools)"))
    let status = try await withDeadline(.seconds(120), "redis-cli \(words) ends") {
      try await process.waitForExit()
    }
    guard status == .exited(0), process.output.first?.hasPrefix("ERR") != true else {
      throw process.ended(status, process.output)
    }
    return process.output
  }

  /// The raw numbers of `team-a/<key>`.
  func rawCounts(
    _ key: String, prefix: String = LocalCluster.semaphorePrefix
  ) async throws -> RawCounts {
    let result = try await redisCLI(
      queue, "EVAL", "return {redis.call('LLEN', KEYS[1]), redis.call('ZCARD', KEYS[2])}", "2",
      "\(prefix)queue/team-a/\(key)", "\(prefix)heartbeat/team-a/\(key)")
    let numbers = result.compactMap { Int($0) }
    guard numbers.count == 2 else { throw LocalServersError(.ended, "\(result)") }
    return RawCounts(queue: numbers[0], inFlight: numbers[1])
  }

  /// The permits in flight of `team-a/<key>`, and the Unix time of their last heartbeats.
  func permits(
    _ key: String, prefix: String = LocalCluster.semaphorePrefix
  ) async throws -> [String: Double] {
    let lines = try await redisCLI(
      queue, "ZRANGE", "\(prefix)heartbeat/team-a/\(key)", "0", "-1", "WITHSCORES")
    var permits: [String: Double] = [:]
    for place in stride(from: 0, to: lines.count - 1, by: 2) {
      permits[lines[place]] = Double(lines[place + 1])
    }
    return permits
  }

  /// Freezes a Pod's sidecar and moves its last heartbeat in Redis into the past.
  func freeze(_ pod: RunningPod, key: String, lastHeartbeatSecondsAgo age: Double) async throws {
    try await pod.freezeSidecars()
    let token = try #require(pod.object.sidecarToken)
    try await redisCLI(
      queue, "ZADD", "\(Self.semaphorePrefix)heartbeat/team-a/\(key)", "XX", "INCR", "\(-age)",
      token)
  }

  /// Runs a command of `at-least-semaphore-pod-hook` that needs the stores.
  func runSemaphore(
    _ arguments: [String], prefix: String = LocalCluster.semaphorePrefix
  ) async throws -> FinishedCommand {
    try await processes.run(
      arguments + stores + ["--key-prefix=\(prefix)"], of: .atLeastSemaphore)
  }

  /// The store arguments for a command.
  private var stores: [String] {
    let addresses = redis.map(\.address).joined(separator: ",")
    return ["--queue-redis-address", queue.address, "--redis-addresses", addresses]
  }

  /// The `status` output for `team-a/<key>`.
  func semaphoreStatus(_ key: String) async throws -> JSONValue {
    let command = try await runSemaphore(["status", "team-a/\(key)", "--output", "json"])
    return try #require(command.json?.array?.first, "\(command.text)")
  }

  /// A metric of `team-a/<key>` from the first webhook; `nil` if it is not exported yet.
  func metric(_ name: String, _ key: String) async throws -> Double? {
    let text = try await HTTPClient.shared.get("http://127.0.0.1:\(hook.metricsPort)/metrics").text
    let metrics = try ScrapedMetrics(text)
    #expect(try metrics.undocumentedMetrics(of: "at-least-semaphore-pod-hook") == [])
    let series = metrics.samples.first {
      $0.key.hasPrefix("\(name){") && $0.key.contains("key=\"\(key)\"")
    }
    return series?.value
  }
}
