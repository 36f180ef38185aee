import LocalServers
import NIOCore
import Redis
import Testing

/// The handshake: passwords, ACL users and server versions.
@Suite(.timeLimit(.minutes(5))) struct RedisClientLoginTests {
  enum Version: CaseIterable {
    case redis6, installed, redis8
  }

  private static let alice = ["--user", "alice", "on", ">s3cret-w0rd", "~*", "+@all"]

  @Test func aPasswordAloneLogsInTheDefaultUser() async throws {
    try await withServer(
      RedisServer.Settings(arguments: ["--requirepass", "s3cret-w0rd"]),
      configure: { $0.credentials = RedisCredentials(password: "s3cret-w0rd") }
    ) { _, client in
      let reply = try await client.send(RESPCommand("ACL", "WHOAMI"))
      #expect(reply.string == "default")
    }
  }

  @Test(
    arguments: [
      (["--requirepass", "s3cret-w0rd"], "wr0ng-word", "WRONGPASS"),
      (["--requirepass", "s3cret-w0rd"], nil, "NOAUTH"),
    ] as [([String], String?, String)])
  func aWrongPasswordIsReported(
    arguments: [String], password: String?, code: String
  ) async throws {
    try await withServer(
      RedisServer.Settings(arguments: arguments),
      configure: { $0.credentials = password.map { RedisCredentials(password: $0) } }
    ) { _, client in
      let error = await #expect(throws: RedisError.self) {
        try await client.send(RESPCommand("PING"))
      }
      #expect(error?.kind == .notConnected)
      #expect((error?.cause as? RedisError)?.kind == .server(code: code))
      #expect(error?.description.contains("wr0ng-word") == false)
    }
  }

  @Test(arguments: Version.allCases) func everyVersionSpeaksRESP3(version: Version) async throws {
    try await withRedis(
      version, Self.alice + ["--user", "default", "off"],
      configure: { $0.credentials = RedisCredentials(username: "alice", password: "s3cret-w0rd") }
    ) { client in
      #expect(try await client.send(RESPCommand("ACL", "WHOAMI")).string == "alice")
      #expect(try await client.send(RESPCommand("GET", "none")).isNull)
      _ = try await client.send(RESPCommand("HSET", "key", "field", 5))
      let reply = try await client.send(RESPCommand("HGETALL", "key"))
      #expect(reply == .map([RESPMapEntry(key: "field", value: "5")]))
    }
  }

  @Test(arguments: Version.allCases)
  func aServerWithoutHelloUsesRESP2(version: Version) async throws {
    try await withRedis(
      version, ["--rename-command", "HELLO", "", "--requirepass", "s3cret-w0rd"],
      configure: { configuration in
        configuration.credentials = RedisCredentials(password: "s3cret-w0rd")
        configuration.address.database = 2
      }
    ) { client in
      _ = try await client.send(RESPCommand("HSET", "key", "field", 5))
      let reply = try await client.send(RESPCommand("HGETALL", "key"))
      #expect(reply == ["field", "5"])
      #expect(try await client.send(RESPCommand("GET", "none")).isNull)
      #expect(try await client.send(RESPCommand("CLIENT", "GETNAME")).string == "hippocampus")
      let script = RedisScript(name: "pair", source: "return {1, ARGV[1]}")
      let pair = try await client.evaluate(
        script, keys: [], arguments: ["a"], timeout: .seconds(120))
      #expect(pair == [1, "a"])
      let keyspace = try await client.send(RESPCommand("INFO", "keyspace"))
      #expect(keyspace.string?.contains("db2:keys=1") == true)
    }
  }

  private func withRedis(
    _ version: Version, _ arguments: [String], configure: (inout RedisConfiguration) -> Void,
    _ body: (RedisClient) async throws -> Void
  ) async throws {
    let (settings, number): (RedisServer.Settings, String) =
      switch version {
      case .redis6: (.redis6(arguments: arguments), "6.2")
      case .installed: (RedisServer.Settings(arguments: arguments), "")
      case .redis8: (.redis8(arguments: arguments), "8.")
      }
    try await withServer(settings, configure: configure) { _, client in
      let info = try await client.send(RESPCommand("INFO", "server"))
      #expect(info.string?.contains("redis_version:\(number)") == true)
      try await body(client)
    }
  }
}
