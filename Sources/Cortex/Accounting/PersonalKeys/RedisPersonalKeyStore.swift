import Core
import JSON
import LLMProtocols
import Redis
import ServiceKit

/// Keeps personal keys in one hash in Redis, for all replicas.
///
/// | field | value |
/// | --- | --- |
/// | a key's SHA-256 hash | its record |
/// | `owner:HASH` | the hashes of the keys that a person had after their last addition |
/// | `revision` | `NUMBER:RANDOM`. The random part tells apart the histories of a Redis that was set back. |
/// | `change:N` | for each of the last 1,000 changes: the revision before it, and the key's hash |
///
/// Reads are scripts too, so that a proxy does not send them to a replica that lags.
struct RedisPersonalKeyStore: PersonalKeyStore {
  private static let keys = ["cortex:personal-keys"]
  private static let timeout = Duration.seconds(2)
  /// Redis's replicas acknowledge their offsets once a second.
  private static let replicationTimeout = Duration.seconds(3)

  private static let prelude = """
    local kept = 1000
    local revision = redis.call('HGET', KEYS[1], 'revision') or '0:'
    local function number(text) return tonumber(string.match(text, '^%d+')) end
    local function record(hash, random)
      local count = number(revision) + 1
      local change = revision .. ' ' .. hash
      revision = count .. ':' .. random
      redis.call('HSET', KEYS[1], 'revision', revision, 'change:' .. count % kept, change)
    end

    """

  /// ARGV: the known revision, or nothing. Returns the revision, whether all fields follow, and fields with their
  /// values. That of a removed key is empty.
  private static let reading = RedisScript(
    name: "personal keys",
    source: prelude + """
      local at, changed = revision, {}
      for _ = 1, ARGV[1] and kept or 0 do
        if at == ARGV[1] then return {revision, 0, changed} end
        local change = number(at) > 0 and redis.call('HGET', KEYS[1], 'change:' .. number(at) % kept)
        if not change then break end
        local hash
        at, hash = string.match(change, '^(%S+) (%S+)$')
        table.insert(changed, hash)
        table.insert(changed, redis.call('HGET', KEYS[1], hash) or '')
      end
      return {revision, 1, redis.call('HGETALL', KEYS[1])}
      """)

  /// ARGV: a random text, the hash, the record, the owner's field, and the limit.
  private static let adding = RedisScript(
    name: "add personal key",
    source: prelude + """
      local owned = {ARGV[2]}
      for hash in string.gmatch(redis.call('HGET', KEYS[1], ARGV[4]) or '', '%S+') do
        if redis.call('HEXISTS', KEYS[1], hash) == 1 then table.insert(owned, hash) end
      end
      if #owned > tonumber(ARGV[5]) then return 0 end
      redis.call('HSET', KEYS[1], ARGV[2], ARGV[3], ARGV[4], table.concat(owned, ' '))
      record(ARGV[2], ARGV[1])
      return 1
      """)

  /// ARGV: a random text, and the hashes.
  private static let removing = RedisScript(
    name: "remove personal keys",
    source: prelude + """
      for index = 2, #ARGV do
        if redis.call('HDEL', KEYS[1], ARGV[index]) == 1 then record(ARGV[index], ARGV[1]) end
      end
      """)

  /// ARGV: the hashes. Returns `INFO replication`, unless one of them exists. `WAIT` would block the shared
  /// connection, cannot tell how many replicas there are, and does not work through a proxy for a cluster.
  private static let reporting = RedisScript(
    name: "replication",
    source: """
      for _, hash in ipairs(ARGV) do
        if redis.call('HEXISTS', KEYS[1], hash) == 1 then return false end
      end
      return redis.call('INFO', 'replication')
      """)

  let client: RedisClient

  func changes(since revision: String?) async throws -> PersonalKeyChanges {
    let reply = try await run(Self.reading, revision.map { [$0] } ?? []).array ?? []
    guard reply.count == 3, let current = reply[0].string, let fields = reply[2].array else {
      throw FatalError("Redis has sent an unexpected reply")
    }
    var changes = PersonalKeyChanges(revision: current, isComplete: reply[1].integer == 1)
    for index in stride(from: 1, to: fields.count, by: 2) {
      guard let hash = fields[index - 1].string.flatMap(SHA256Hash.init(parsing:)) else { continue }
      let text = fields[index].string ?? ""
      if text.isEmpty { changes.removed.append(hash) }
      guard let record = try? JSONDocument(parsing: Array(text.utf8)).root else { continue }
      changes.keys[hash] = PersonalKey(keyHash: hash, record: record)
    }
    return changes
  }

  func add(_ key: PersonalKey, limit: Int) async throws -> Bool {
    let record = String(decoding: key.record.encoded, as: UTF8.self)
    let owner = "owner:\(SHA256Hash(of: key.owner).text)"
    let arguments = [RandomID().text, key.keyHash.text, record, owner, String(limit)]
    return try await run(Self.adding, arguments).integer == 1
  }

  func remove(_ hashes: [SHA256Hash]) async throws {
    _ = try await run(Self.removing, [RandomID().text] + hashes.map(\.text))
  }

  func confirmRemoval(of hashes: [SHA256Hash]) async throws {
    let time = SystemTime()
    let deadline = time.now + Self.replicationTimeout
    let start = try await replication(without: hashes)
    var latest = start
    while !latest.hasReplicated(start) {
      guard time.now < deadline else {
        throw FatalError("a replica of Redis has not acknowledged the change")
      }
      try await time.sleep(for: .milliseconds(100))
      latest = try await replication(without: hashes)
    }
  }

  private func replication(without hashes: [SHA256Hash]) async throws -> RedisReplication {
    let reply: RESPValue
    do {
      reply = try await run(Self.reporting, hashes.map(\.text))
    } catch {
      guard case .server = error.kind else { throw error }
      throw FatalError(
        "Redis does not report its replicas, for which the user needs +info: \(error)")
    }
    guard let info = reply.string else { throw FatalError("Redis has lost the change") }
    guard let replication = RedisReplication(info: info) else {
      throw FatalError("INFO does not describe the replicas of a primary")
    }
    return replication
  }

  private func run(_ script: RedisScript, _ arguments: [String]) async throws(RedisError)
    -> RESPValue
  {
    try await client.evaluate(
      script, keys: Self.keys, arguments: arguments.map(RESPArgument.string), timeout: Self.timeout)
  }
}
