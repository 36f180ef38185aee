import Redis
import RedisModel
import TestSupport
import Testing

@testable import Coordination

/// The simulator's Redis responds like a real server to every command that the scripts use.
@Suite(.sharedServers) struct RedisModelTests {
  /// The shapes of the commands. A word in lower case stands for one of its ``values``.
  private static let commands = """
    GET string, SET string count, SET string count PX ttl, INCR string, \
    EXISTS key, DEL key, EXPIRE key ttl, PEXPIRE key ttl, PEXPIRE key 0, PTTL key, \
    RPUSH list name, RPUSH list name name name, LPOP list, LLEN list, LTRIM list index index, \
    HSET hash name count, HSETNX hash name count, HINCRBY hash name index, HGET hash name, \
    HMGET hash name name, HDEL hash name name, HLEN hash, HKEYS hash, \
    ZADD zset score name, ZADD zset score name score name score name, ZREM zset name name, \
    ZCARD zset, ZSCORE zset name, ZRANK zset name, ZCOUNT zset bound bound, \
    ZRANGE zset index index, ZRANGE zset index index WITHSCORES, \
    ZREVRANGE zset index index WITHSCORES, ZRANGEBYSCORE zset bound bound LIMIT count count, \
    ZRANGEBYSCORE zset bound bound WITHSCORES LIMIT count count, \
    ZREVRANGEBYSCORE zset bound bound LIMIT count count, ZREMRANGEBYRANK zset index index, \
    ZREMRANGEBYSCORE zset bound bound
    """.split(separator: ", ").map { $0.split(separator: " ").map(String.init) }

  private static let values: [String: [String]] = [
    "string": ["model:string"], "list": ["model:list"], "hash": ["model:hash"],
    "zset": ["model:zset"], "key": ["model:string", "model:list", "model:hash", "model:zset"],
    "name": ["a", "b", "c", "d", "e", "f"], "count": ["0", "1", "2", "3"],
    "index": ["-9", "-2", "-1", "0", "1", "2", "9"], "ttl": ["3600000"],
    "score": ["-1.5", "0", "2", "1800000000.25", "1800000000000001"],
    "bound": ["-inf", "+inf", "0", "(0", "2", "(2", "-1.5", "(1800000000.25"],
  ]

  /// Passes numbers as numbers. Redis defines neither the order of fields nor the time that has
  /// passed.
  private static let script = RedisScript(
    name: "command",
    source: """
      for index, word in ipairs(ARGV) do
        if string.find(word, '^[%d.-]+$') then ARGV[index] = tonumber(word) end
      end
      local reply = redis.call(unpack(ARGV))
      if ARGV[1] == 'HKEYS' then table.sort(reply) end
      if ARGV[1] == 'PTTL' and reply > 0 then reply = math.ceil(reply / 3600000) end
      return reply
      """)

  private let model = RedisModel()

  private func expectSameReply(_ script: RedisScript, _ arguments: [String] = []) async throws {
    let real = try await #require(SharedServers.one).direct[0].evaluate(
      script, keys: [], arguments: arguments.map { .string($0) }, timeout: .seconds(120))
    let modelled = model.evaluate(script, keys: [], arguments: arguments, at: 0)
    try #require(modelled == real, "\(arguments)")
  }

  @Test(arguments: [UInt64.random(in: 0 ... .max)])
  func randomCommandsHaveTheSameReplies(seed: UInt64) async throws {
    var random = SeededRandom(seed: seed)
    for _ in 0..<Soak.size(5000, soaking: 200_000) {
      let shape = try #require(Self.commands.randomElement(using: &random))
      try await expectSameReply(
        Self.script, shape.map { Self.values[$0]?.randomElement(using: &random) ?? $0 })
    }
  }

  @Test(arguments: ["2.9", "-2.9", "false", "true", "{1, false, 'a', {2}, nil, 3}", "{ok = 'OK'}"])
  func luaValuesBecomeTheSameReplies(value: String) async throws {
    try await expectSameReply(RedisScript(name: "value", source: "return \(value)"))
  }

  @Test(arguments: ["run_id:%w+", "uptime_in_seconds:%d+"])
  func infoHasTheFieldsThatTheScriptsRead(field: String) async throws {
    let source = "return string.find(redis.call('INFO', 'server'), '\(field)') and 1"
    try await expectSameReply(RedisScript(name: "info", source: source))
    #expect(
      model.evaluate(RedisScript(name: "info", source: source), keys: [], arguments: [], at: 0)
        .integer == 1)
  }

  @Test func keysExpireByTheGivenTime() {
    func reply(_ command: String..., atMilliseconds now: Int) -> RESPValue {
      model.evaluate(Self.script, keys: [], arguments: command, at: now * 1000)
    }
    _ = reply("SET", "key", "value", "PX", "100", atMilliseconds: 5)
    #expect(reply("GET", "key", atMilliseconds: 105) == "value")
    #expect(reply("GET", "key", atMilliseconds: 106) == .null)
  }

  @Test func everyCommandOfTheScriptsIsCompared() {
    let sources = (RedlockScripts.all + RedisSemaphoreScripts.all).map(\.source).joined()
    let used = Set(sources.matches(of: /redis\.p?call\(\s*'(\w+)'/).map { String($0.1) })
    #expect(used == Set(Self.commands.map { $0[0] } + ["INFO", "TIME"]))
  }
}
