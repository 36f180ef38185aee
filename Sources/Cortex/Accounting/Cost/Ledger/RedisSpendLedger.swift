import NIOCore
import Redis

/// Keeps the spend of all replicas in Redis.
///
/// Each period has a sorted set of accounts, and a hash per account. Its fields are `cost:ROW`
/// (in billionths), `requests:ROW`, `input:ROW`, `cached:ROW` and `output:ROW`, and `estimated:ROW`
/// if there were estimates.
struct RedisSpendLedger: SpendLedger {
  /// The prefix of the ledger and of money budgets.
  static let keyPrefix = "cortex:spend:"
  private static let timeout = Duration.seconds(2)

  /// Defines `record(cost)` for the settlement script, which passes each period's hash from KEYS 5
  /// and `arguments(for:)` from ARGV 7. It does nothing without them.
  ///
  /// A sum that would overflow keeps its value: `pcall` ignores that error.
  static let recording = """
    local function record(cost)
      for index = 5, #KEYS do
        local totals, row = KEYS[index], ARGV[7]
        local function overflows(rows)
          return redis.call('HEXISTS', totals, 'cost:' .. row) == 0
            and redis.call('HLEN', totals) >= 5 * rows
        end
        if overflows(\(LedgerRow.maximumCount)) then
          row = string.match(row, '^.*\\t')
          if overflows(\(2 * LedgerRow.maximumCount)) then row = '\(LedgerRow.other)' end
        end
        redis.pcall('HINCRBY', totals, 'cost:' .. row, text(cost))
        redis.pcall('HINCRBY', totals, 'requests:' .. row, 1)
        redis.pcall('HINCRBY', totals, 'input:' .. row, ARGV[8])
        redis.pcall('HINCRBY', totals, 'output:' .. row, ARGV[9])
        redis.pcall('HINCRBY', totals, 'cached:' .. row, ARGV[10])
        if ARGV[11] == '1' then redis.pcall('HINCRBY', totals, 'estimated:' .. row, 1) end
        redis.call('PEXPIRE', totals, ARGV[12 + index - 5])
      end
    end

    """

  /// KEYS: each period's sorted set. ARGV: the account, and each period's retention in ms.
  private static let listing = RedisScript(
    name: "list",
    source: """
      for index, accounts in ipairs(KEYS) do
        redis.call('ZADD', accounts, 0, ARGV[1])
        redis.call('PEXPIRE', accounts, ARGV[1 + index])
      end
      """)

  /// KEYS: an account's hash, and a hash of what has been added to it from another. ARGV: the retention in ms, and
  /// the other's fields and values.
  private static let merging = RedisScript(
    name: "merge spend",
    source: """
      for index = 2, #ARGV, 2 do
        local before = redis.call('HGET', KEYS[2], ARGV[index])
        local added = tonumber(ARGV[index + 1]) - tonumber(before or '0')
        if added > 0 or not before then
          redis.call('HSET', KEYS[2], ARGV[index], ARGV[index + 1])
          redis.pcall('HINCRBY', KEYS[1], ARGV[index], string.format('%.0f', added))
        end
      end
      redis.call('PEXPIRE', KEYS[1], ARGV[1])
      redis.call('PEXPIRE', KEYS[2], ARGV[1])
      """)

  /// KEYS: a period's sorted set. ARGV: an account, and the one that replaces it.
  private static let renaming = RedisScript(
    name: "rename",
    source: """
      if redis.call('ZSCORE', KEYS[1], ARGV[1]) then
        redis.call('ZADD', KEYS[1], 0, ARGV[2])
        redis.call('ZREM', KEYS[1], ARGV[1])
      end
      """)

  let client: RedisClient
  var keyPrefix = Self.keyPrefix

  /// The start of an account's keys. One script writes them and its budget, so they share a slot.
  static func prefix(_ keyPrefix: String, of account: SHA256Hash) -> String {
    "\(keyPrefix){\(account.text)}:"
  }

  /// The row, the input, output and cached tokens, 1 for an estimate, and each period's retention in ms.
  static func arguments(for entry: LedgerEntry) -> [RESPArgument] {
    let totals = entry.totals
    let counts = [
      totals.inputTokens, totals.outputTokens, totals.cachedTokens, totals.estimatedRequests,
    ]
    return [.string(entry.row.name)] + counts.map { .integer(Int64($0)) } + retentions(of: entry)
  }

  /// Makes `accounts(in:after:limit:)` find the entry's account.
  func list(_ entry: LedgerEntry, timeout: Duration) async throws(RedisError) {
    _ = try await client.evaluate(
      Self.listing, keys: entry.periods.map { Self.accountsKey(keyPrefix, $0) },
      arguments: [.string(entry.account)] + Self.retentions(of: entry), timeout: timeout)
  }

  /// Adds one account's rows to another's, and lists only that one. A repetition adds only what is new.
  func merge(_ source: String, into target: String, in period: Period) async throws {
    let hash = SHA256Hash(of: source)
    let key = Self.prefix(keyPrefix, of: hash) + period.name
    let reply = try await client.send(RESPCommand("HGETALL", .string(key)), timeout: Self.timeout)
    let fields = (reply.entries ?? []).flatMap { [$0.key, $0.value] }.compactMap(\.bytes)
    guard !fields.isEmpty else { return }
    let prefix = Self.prefix(keyPrefix, of: SHA256Hash(of: target))
    let retention = RESPArgument.integer(period.length.retention.clampedMilliseconds)
    _ = try await client.evaluate(
      Self.merging, keys: [prefix + period.name, "\(prefix)merged:\(hash.text):\(period.name)"],
      arguments: [retention] + fields.map(RESPArgument.bytes), timeout: Self.timeout)
    _ = try await client.evaluate(
      Self.renaming, keys: [Self.accountsKey(keyPrefix, period)],
      arguments: [.string(source), .string(target)], timeout: Self.timeout)
  }

  func spend(of account: String, in period: Period) async throws -> [String: SpendTotals] {
    let key = Self.prefix(keyPrefix, of: SHA256Hash(of: account)) + period.name
    let reply = try await client.send(RESPCommand("HGETALL", .string(key)), timeout: Self.timeout)
    var rows: [String: SpendTotals] = [:]
    for field in reply.entries ?? [] {
      guard let name = field.key.string?.utf8, let colon = name.firstIndex(of: UInt8(ascii: ":")),
        let value = field.value.string.flatMap({ Int($0) })
      else { continue }
      let row = String(decoding: name[colon...].dropFirst(), as: UTF8.self)
      switch String(decoding: name[..<colon], as: UTF8.self) {
      case "cost": rows[row, default: SpendTotals()].cost = Money(billionths: value)
      case "requests": rows[row, default: SpendTotals()].requests = value
      case "input": rows[row, default: SpendTotals()].inputTokens = value
      case "cached": rows[row, default: SpendTotals()].cachedTokens = value
      case "output": rows[row, default: SpendTotals()].outputTokens = value
      case "estimated": rows[row, default: SpendTotals()].estimatedRequests = value
      default: continue
      }
    }
    return rows
  }

  func accounts(in period: Period, after cursor: String, limit: Int) async throws -> [String] {
    let command = RESPCommand(
      "ZRANGEBYLEX", .string(Self.accountsKey(keyPrefix, period)), .string("(\(cursor)"), "+",
      "LIMIT", 0, .integer(Int64(limit)))
    return try await client.send(command, timeout: Self.timeout).array?.compactMap(\.string) ?? []
  }

  private static func retentions(of entry: LedgerEntry) -> [RESPArgument] {
    entry.periods.map { .integer($0.length.retention.clampedMilliseconds) }
  }

  private static func accountsKey(_ prefix: String, _ period: Period) -> String {
    "\(prefix){accounts}:\(period.name)"
  }
}
