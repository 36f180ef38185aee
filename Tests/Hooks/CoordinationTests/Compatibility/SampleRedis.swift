import Coordination
import Core
import Foundation
import LocalServers
import Logging
import NIOPosix
import PodContract
import Redis
import TestSupport
import Testing

/// A Redis server with both stores, whose contents can be set to a ``StoredSample`` and compared
/// with one.
struct SampleRedis: Sendable {
  struct NotGranted: Error {}

  let locks: RedlockStore
  let permits: RedisSemaphoreStore
  private let direct: RedisClient

  static func with(keyPrefix: String, _ body: (SampleRedis) async throws -> Void) async throws {
    try await withRedisServers(count: 1) { servers in
      let loop = MultiThreadedEventLoopGroup.singleton.any()
      var connection = RedisConfiguration(address: .init(host: "127.0.0.1", port: servers[0].port))
      connection.connectTimeout = .seconds(60)
      connection.stallTimeout = .seconds(120)
      let clients = (0..<3).map { _ in
        RedisClient(configuration: connection, eventLoopGroup: loop, logger: .silent)
      }
      var locks = RedlockStore.Configuration()
      locks.keyPrefix = keyPrefix
      locks.nodeTimeout = .seconds(120)
      locks.maximumAttemptDuration = .seconds(120)
      locks.pausesAfterRestart = false
      var permits = RedisSemaphoreStore.Configuration()
      permits.keyPrefix = keyPrefix
      permits.commandTimeout = .seconds(120)
      let redis = SampleRedis(
        locks: .init(clients: [(loop, [clients[0]])], configuration: locks, logger: .silent),
        permits: .init(clients: [(loop, clients[1])], configuration: permits, logger: .silent),
        direct: clients[2])
      try await withThrowingTaskGroup(of: Void.self) { group in
        defer { group.cancelAll() }
        group.addTask { try await redis.locks.run() }
        group.addTask { try await redis.permits.run() }
        group.addTask { try await redis.direct.run() }
        try await waitUntil("all clients are connected") {
          clients.allSatisfy { if case .connected = $0.status { true } else { false } }
        }
        try await body(redis)
      }
    }
  }

  func erase() async throws { try await send("FLUSHALL") }

  /// Replaces all keys with the recorded ones. Their times are moved an hour into the future, so
  /// that nothing expires on a busy machine.
  func restore(_ state: StoredSample.State) async throws {
    try await erase()
    let factor = Double(SystemTime().unixSeconds + 3600) / Double(state.time)
    for entry in state.entries {
      switch entry.type {
      case "hash": try await send("HSET", [entry.key] + entry.value)
      case "zset":
        let score = try #require(Double(entry.value[1])) * factor
        try await send("ZADD", [entry.key, "\(score)", entry.value[0]])
      default: try await send("SET", [entry.key] + entry.value + ["EX", "600"])
      }
    }
  }

  /// Expects the recorded keys and values, with `token` in place of the recorded one.
  func expectToHold(_ state: StoredSample.State, token: Token) async throws {
    for entry in state.entries {
      // A lock's last holder is stored as the public ID of its token.
      let expected = entry.value.map { value in
        value == state.token.publicID
          ? token.publicID : value.replacing(state.token.text, with: token.text)
      }
      switch entry.type {
      case "hash":
        #expect(try await send("HGET", [entry.key, expected[0]]) == expected[1], "\(entry.key)")
      case "zset":
        // Each score is a time. This shows that its unit is the same.
        let script = "return redis.call('ZSCORE', KEYS[1], ARGV[1])"
        let score = try await send("EVAL", [script, "1", entry.key, expected[0]])
        let unit = try #require(Double(expected[1])) / Double(state.time)
        let seconds = try #require(score.flatMap(Double.init), "\(entry.key)") / unit
        #expect(abs(seconds - Double(SystemTime().unixSeconds)) < 3600, "\(entry.key)")
      default: #expect(try await send("GET", [entry.key]) == expected[0], "\(entry.key)")
      }
    }
  }

  /// Expects that releasing the recorded holder wakes the recorded waiter.
  func expectWakeup(
    of sample: StoredSample, release: (StoredSample.State) async throws -> Bool
  ) async throws {
    try await restore(sample.held)
    #expect(try await release(sample.held))
    #expect(try await send("TYPE", [#require(sample.wakeupList)]) == "list")
  }

  /// Expects that notices appear under their recorded keys. A sidecar asks only whether they exist.
  func expectNotices(of sample: StoredSample, on board: any NoticeBoard) async throws {
    for posted in sample.notices {
      try await board.post(posted.notice, deadline: SystemTime().now + .seconds(120))
      #expect(try await send("TYPE", [posted.entry.key]) == posted.entry.type)
    }
  }

  @discardableResult
  private func send(_ name: String, _ arguments: [String] = []) async throws -> String? {
    let command = RESPCommand(name, arguments: arguments.map { .string($0) })
    return try await direct.send(command, timeout: .seconds(120)).string
  }
}
