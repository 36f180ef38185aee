import Redis

/// Keeps owners in Redis, for all replicas.
///
/// Each name is a hash from its owners to their values. Each owner has a list of names per kind, and
/// a sorted set has the lengths of these lists. Names and owners are hashed. Reads are scripts too,
/// so that a proxy does not send them to a replica that lags.
struct RedisOwnershipStore: OwnershipStore {
  private static let timeout = Duration.seconds(1)

  /// KEYS: the sorted set, the number of all names, the owner's list, and the names. ARGV: the
  /// owner, the value, the capacity, and `HSET` or `HSETNX`. The key of a list ends with its owner.
  private static let adding = RedisScript(
    name: "own",
    source: """
      for index = 4, #KEYS do
        if redis.call(ARGV[4], KEYS[index], ARGV[1], ARGV[2]) == 1 then
          redis.call('RPUSH', KEYS[3], KEYS[index])
          redis.call('ZINCRBY', KEYS[1], 1, KEYS[3])
          if redis.call('INCR', KEYS[2]) > tonumber(ARGV[3]) then
            local longest = redis.call('ZRANGE', KEYS[1], -1, -1)[1]
            local oldest = redis.call('LPOP', longest)
            if oldest then redis.call('HDEL', oldest, string.match(longest, '%x+$')) end
            if redis.call('ZINCRBY', KEYS[1], -1, longest) == '0' then
              redis.call('ZREM', KEYS[1], longest)
            end
            redis.call('DECR', KEYS[2])
          end
        end
      end
      """)

  /// KEYS: the names. ARGV: the owner. Returns each name's value, or else whether it exists.
  private static let finding = RedisScript(
    name: "owner",
    source: """
      local results = {}
      for index, name in ipairs(KEYS) do
        results[index] = redis.call('HGET', name, ARGV[1]) or redis.call('EXISTS', name)
      end
      return results
      """)

  /// KEYS: the sorted set, the number of all names, and the lists of the old and the new owner. ARGV: both owners.
  /// Moves the newest thousand names, and returns how many are left.
  private static let moving = RedisScript(
    name: "hand over",
    source: """
      for _ = 1, 1000 do
        local name = redis.call('RPOP', KEYS[3])
        if not name then break end
        local value = redis.call('HGET', name, ARGV[1])
        if value and redis.call('HSETNX', name, ARGV[2], value) == 1 then
          redis.call('LPUSH', KEYS[4], name)
          redis.call('ZINCRBY', KEYS[1], 1, KEYS[4])
        else
          redis.call('DECR', KEYS[2])
        end
        redis.call('HDEL', name, ARGV[1])
        if redis.call('ZINCRBY', KEYS[1], -1, KEYS[3]) == '0' then
          redis.call('ZREM', KEYS[1], KEYS[3])
        end
      end
      return redis.call('LLEN', KEYS[3])
      """)

  let client: RedisClient
  /// One script evicts any of the names, so they share a hash tag.
  var prefix = "cortex:{owners}:"
  var capacity = Ownership.capacity

  func add(_ names: [String], as claim: Ownership.Claim) async throws {
    let owner = Self.digest(claim.owner)
    let keys = ["lengths", "count", "\(claim.kind):\(owner)"] + names.map(Self.digest)
    _ = try await client.evaluate(
      Self.adding, keys: keys.map { prefix + $0 },
      arguments: [
        .string(owner), .string(claim.value), .integer(Int64(capacity)),
        claim.replaces ? "HSET" : "HSETNX",
      ],
      timeout: Self.timeout)
  }

  func find(_ names: [String], for owner: String) async throws -> [Ownership] {
    let reply = try await client.evaluate(
      Self.finding, keys: names.map { prefix + Self.digest($0) },
      arguments: [.string(Self.digest(owner))], timeout: Self.timeout)
    return (reply.array ?? []).map { result in
      if case .integer(let exists) = result { return exists == 0 ? .unknown : .foreign }
      return result.string.map(Ownership.own) ?? .foreign
    }
  }

  /// Gives all of an owner's names of one kind to another owner. It can be repeated.
  func move(_ kind: String, from source: String, to target: String) async throws {
    let owners = [source, target].map(Self.digest)
    let keys = ["lengths", "count"] + owners.map { "\(kind):\($0)" }
    var remaining: Int64
    repeat {
      let reply = try await client.evaluate(
        Self.moving, keys: keys.map { prefix + $0 }, arguments: owners.map(RESPArgument.string),
        timeout: Self.timeout)
      remaining = reply.integer ?? 0
    } while remaining > 0
  }

  /// 112 bits of the text's hash.
  private static func digest(_ text: String) -> String {
    String(SHA256Hash(of: text).text.prefix(28))
  }
}
