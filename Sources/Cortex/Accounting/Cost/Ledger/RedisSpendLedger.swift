import Redis

/// Keeps the spend of all replicas in Redis.
///
/// Each period has a sorted set of accounts, and a hash per account. Its fields are `cost:MODEL`
/// (in billionths), `requests:MODEL`, `input:MODEL` and `output:MODEL`.
struct RedisSpendLedger: SpendLedger {
  /// The prefix of the ledger and of money budgets.
  static let keyPrefix = "cortex:spend:"
  private static let timeout = Duration.seconds(2)

  /// Defines `record(cost)` for the settlement script, which passes a receipt's key as KEYS 4,
  /// each period's hash from KEYS 5 and `arguments(for:)` from ARGV 11. It does nothing without them.
  ///
  /// It returns false if the receipt shows that the cost is already recorded. Charges are retried
  /// for much longer than a hold lasts, so the hold alone cannot reveal a repetition.
  ///
  /// A sum that would overflow keeps its value: `pcall` ignores that error.
  static let recording = """
    local function record(cost)
      if KEYS[4] and not redis.call('SET', KEYS[4], 1, 'NX', 'PX', ARGV[14]) then return false end
      for index = 5, #KEYS do
        local totals, model = KEYS[index], ARGV[11]
        if redis.call('HLEN', totals) >= \(4 * LedgerEntry.maximumModels)
          and redis.call('HEXISTS', totals, 'cost:' .. model) == 0 then
          model = '\(LedgerEntry.other)'
        end
        redis.pcall('HINCRBY', totals, 'cost:' .. model, text(cost))
        redis.pcall('HINCRBY', totals, 'requests:' .. model, 1)
        redis.pcall('HINCRBY', totals, 'input:' .. model, ARGV[12])
        redis.pcall('HINCRBY', totals, 'output:' .. model, ARGV[13])
        redis.call('PEXPIRE', totals, ARGV[14 + index - 5])
      end
      return true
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

  let client: RedisClient
  var keyPrefix = Self.keyPrefix

  /// The start of an account's keys. One script writes them and its budget, so they share a slot.
  static func prefix(_ keyPrefix: String, of account: SHA256Hash) -> String {
    "\(keyPrefix){\(account.text)}:"
  }

  /// The model, the input and output tokens, and each period's retention in ms.
  static func arguments(for entry: LedgerEntry) -> [RESPArgument] {
    [.string(entry.model), .integer(Int64(entry.inputTokens)), .integer(Int64(entry.outputTokens))]
      + retentions(of: entry)
  }

  /// Makes `accounts(in:after:limit:)` find the entry's account.
  func list(_ entry: LedgerEntry, timeout: Duration) async throws(RedisError) {
    _ = try await client.evaluate(
      Self.listing, keys: entry.periods.map { Self.accountsKey(keyPrefix, $0) },
      arguments: [.string(entry.account)] + Self.retentions(of: entry), timeout: timeout)
  }

  func spend(of account: String, in period: Period) async throws -> [String: SpendTotals] {
    let key = Self.prefix(keyPrefix, of: SHA256Hash(of: account)) + period.name
    let reply = try await client.send(RESPCommand("HGETALL", .string(key)), timeout: Self.timeout)
    var models: [String: SpendTotals] = [:]
    for field in reply.entries ?? [] {
      guard let name = field.key.string?.utf8, let colon = name.firstIndex(of: UInt8(ascii: ":")),
        let value = field.value.string.flatMap({ Int($0) })
      else { continue }
      let model = String(decoding: name[colon...].dropFirst(), as: UTF8.self)
      switch String(decoding: name[..<colon], as: UTF8.self) {
      case "cost": models[model, default: SpendTotals()].cost = Money(billionths: value)
      case "requests": models[model, default: SpendTotals()].requests = value
      case "input": models[model, default: SpendTotals()].inputTokens = value
      case "output": models[model, default: SpendTotals()].outputTokens = value
      default: continue
      }
    }
    return models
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
