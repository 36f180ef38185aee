import Redis

/// Keeps the spend of all replicas in Redis.
///
/// Each period has a sorted set of accounts, and a hash per account. Its fields are `cost:MODEL`
/// (in billionths), `requests:MODEL`, `input:MODEL` and `output:MODEL`.
struct RedisSpendLedger: SpendLedger {
  /// The prefix of the ledger and of money budgets. One script writes both, so they share a hash
  /// tag.
  static let keyPrefix = "cortex:{spend}:"
  private static let timeout = Duration.seconds(2)

  /// Defines `record(cost)` for the settlement script, which passes a receipt's key as KEYS 4,
  /// `keys(for:)` from KEYS 5 and `arguments(for:)` from ARGV 11. It does nothing without them.
  ///
  /// It returns false if the receipt shows that the cost is already recorded. Charges are retried
  /// for much longer than a hold lasts, so the hold alone cannot reveal a repetition.
  ///
  /// A sum that would overflow keeps its value: `pcall` ignores that error.
  static let recording = """
    local function record(cost)
      if KEYS[4] and not redis.call('SET', KEYS[4], 1, 'NX', 'PX', ARGV[15]) then return false end
      for index = 5, #KEYS, 2 do
        local totals, accounts, model = KEYS[index], KEYS[index + 1], ARGV[12]
        if redis.call('HLEN', totals) >= \(4 * LedgerEntry.maximumModels)
          and redis.call('HEXISTS', totals, 'cost:' .. model) == 0 then
          model = '\(LedgerEntry.other)'
        end
        redis.pcall('HINCRBY', totals, 'cost:' .. model, text(cost))
        redis.pcall('HINCRBY', totals, 'requests:' .. model, 1)
        redis.pcall('HINCRBY', totals, 'input:' .. model, ARGV[13])
        redis.pcall('HINCRBY', totals, 'output:' .. model, ARGV[14])
        redis.call('ZADD', accounts, 0, ARGV[11])
        local retention = ARGV[15 + (index - 5) / 2]
        redis.call('PEXPIRE', totals, retention)
        redis.call('PEXPIRE', accounts, retention)
      end
      return true
    end

    """

  let client: RedisClient
  var keyPrefix = Self.keyPrefix

  /// The hash and the sorted set of each period.
  static func keys(for entry: LedgerEntry, prefix: String) -> [String] {
    entry.periods.flatMap { [totalsKey(prefix, $0, entry.account), accountsKey(prefix, $0)] }
  }

  /// The account, the model, the input and output tokens, and each period's retention in ms.
  static func arguments(for entry: LedgerEntry) -> [RESPArgument] {
    let tokens = [entry.inputTokens, entry.outputTokens].map { Int64($0) }
    let retentions = entry.periods.map(\.length.retention.clampedMilliseconds)
    return [.string(entry.account), .string(entry.model)]
      + (tokens + retentions).map { .integer($0) }
  }

  func spend(of account: String, in period: Period) async throws -> [String: SpendTotals] {
    let key = Self.totalsKey(keyPrefix, period, account)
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

  private static func totalsKey(_ prefix: String, _ period: Period, _ account: String) -> String {
    "\(prefix)\(period.name):\(SHA256Hash(of: account).text)"
  }

  private static func accountsKey(_ prefix: String, _ period: Period) -> String {
    "\(prefix)\(period.name):accounts"
  }
}
