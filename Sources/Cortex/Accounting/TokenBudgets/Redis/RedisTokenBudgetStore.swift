import Core
import LLMProtocols
import NIOCore
import Redis
import Synchronization

/// Keeps each user's LLM token budget on a Redis server (version 6 or later) that all replicas
/// share.
///
/// `admit` reserves a request's estimated tokens in a *hold*, and `settle` charges the real usage.
/// Every key has a TTL, times come from the server's clock, and user names are hashed. Evicting
/// keys loses usage, so configure `maxmemory-policy noeviction`.
final class RedisTokenBudgetStore: TokenBudgetStore {
  struct Configuration: Sendable {
    var keyPrefix = "cortex:"
    /// The timeout of each script call.
    var timeout = Duration.milliseconds(500)
    /// The limit on requests in flight per user.
    var maximumHolds = 10_000
  }

  private struct Budget: Hashable {
    let user: SHA256Hash
    let account: SHA256Hash
    let limit: TokenLimit

    func hash(into hasher: inout Hasher) { hasher.combine(user) }
  }

  /// Longer than any settlement is retried.
  private static let receiptLifetime = Duration.seconds(7 * 86_400)

  private let clients: PerEventLoop<RedisClient>
  private let configuration: Configuration
  private let scripts: BudgetScripts
  /// The keys of the budgets that were used in the current minute.
  private let recent = Mutex<(minute: Int, keys: [Budget: BudgetKeys])>((0, [:]))

  /// - Parameter clients: Clients of the same server. The caller runs them.
  init(
    clients: PerEventLoop<RedisClient>, configuration: Configuration = Configuration(),
    scripts: BudgetScripts = .atServerTime
  ) {
    self.clients = clients
    self.configuration = configuration
    self.scripts = scripts
  }

  func admit(
    _ reservation: TokenReservation, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission {
    let keys = keys(of: reservation)
    let reply = try await run(
      scripts.admit, reservation, keys: keys.all + [keys.receipt(of: reservation)],
      [
        reservation.tokens, Int(holdFor.clampedMilliseconds), configuration.maximumHolds,
        reservation.requiredTokens, reservation.worstCase, reservation.sharedRest,
        reservation.parallelRequests,
      ].map { .integer(Int64($0)) })
    return reply.admission(of: reservation)
  }

  func renew(_ reservation: TokenReservation, holdFor: Duration) async throws(BudgetError) {
    _ = try await run(
      scripts.renew, reservation, keys: keys(of: reservation).all,
      [.integer(holdFor.clampedMilliseconds)])
  }

  @discardableResult
  func settle(_ reservation: TokenReservation, used: Int) async throws(BudgetError) -> BudgetStatus
  {
    let keys = keys(of: reservation)
    let receipt = keys.receipt(of: reservation)
    let entry = reservation.ledgerEntry
    let needsReceipt = used > 0 || entry != nil || reservation.isUnanswered
    let arguments: [RESPArgument] = [
      .integer(Int64(Tokens.clamped(used))),
      .integer(needsReceipt ? Self.receiptLifetime.clampedMilliseconds : 0),
    ]
    let reply = try await run(
      scripts.settle, reservation,
      keys: keys.all + [receipt] + (entry?.periods ?? []).map { keys.ledgerPrefix + $0.name },
      arguments + (entry.map(RedisSpendLedger.arguments) ?? []))
    // Unless another command may still arrive, the receipt only wastes memory.
    if needsReceipt, !reservation.isUnanswered {
      clients[clients.currentIndex].post(
        RESPCommand("DEL", .string(receipt)), timeout: configuration.timeout)
    }
    if let entry { await listAccount(of: entry, keys) }
    return reply.status(reservation.limit)
  }

  /// Adds the usage of one budget to another with the same interval. A repetition adds only what is new.
  func merge(_ source: TokenReservation, into target: TokenReservation) async throws(BudgetError) {
    let used = try await settle(source, used: 0).used
    guard used > 0 else { return }
    let keys = keys(of: target)
    _ = try await run(
      scripts.merge, target, keys: keys.all + [keys.ledgerPrefix + "merged:" + source.user.text],
      [.integer(Int64(used))])
  }

  private func keys(of reservation: TokenReservation) -> BudgetKeys {
    let budget = Budget(
      user: reservation.user, account: reservation.account, limit: reservation.limit)
    let minute = SystemTime().unixSeconds / 60
    return recent.withLock { recent in
      if recent.minute != minute { recent = (minute, [:]) }
      if let keys = recent.keys[budget] { return keys }
      let keys = BudgetKeys(
        prefix: configuration.keyPrefix, user: budget.user, account: budget.account,
        limit: budget.limit)
      recent.keys[budget] = keys
      return keys
    }
  }

  /// Adds a charged account to the ledger's lists, which are in another slot than its totals. It
  /// does so once a minute, in case Redis has lost them. After a failure, the next charge tries again.
  private func listAccount(of entry: LedgerEntry, _ keys: BudgetKeys) async {
    guard keys.listedDay.withLock({ $0 != entry.periods[0] }) else { return }
    let ledger = RedisSpendLedger(
      client: clients[clients.currentIndex], keyPrefix: configuration.keyPrefix)
    guard (try? await ledger.list(entry, timeout: configuration.timeout)) != nil else { return }
    keys.listedDay.withLock { $0 = entry.periods[0] }
  }

  private func run(
    _ script: RedisScript, _ reservation: TokenReservation, keys: [String],
    _ arguments: [RESPArgument]
  ) async throws(BudgetError) -> BudgetReply {
    let limit = reservation.limit
    let common: [RESPArgument] = [
      .integer(limit.windowMilliseconds), .integer(limit.bucketMilliseconds),
      .integer(Int64(limit.tokens)),
      .string(reservation.id.text),
    ]
    let value: RESPValue
    do throws(RedisError) {
      value = try await clients[clients.currentIndex].evaluate(
        script, keys: keys,
        arguments: common + arguments + [.integer(Int64(reservation.knownTotal))],
        timeout: configuration.timeout)
    } catch {
      throw BudgetError(error, script, reservation)
    }
    guard let reply = BudgetReply(value) else {
      throw BudgetError(
        "token budgets: unexpected reply to the script '\(script.name)'",
        mayHaveRun: true, reservation: reservation)
    }
    return reply
  }
}

/// The reply of `BudgetScripts`, which documents the six numbers.
private struct BudgetReply: Sendable {
  private let numbers: [Int64]

  init?(_ reply: RESPValue) {
    guard let bytes = reply.bytes, bytes.readableBytes == 6 * 8 else { return nil }
    numbers = bytes.withUnsafeReadableBytes { bytes in
      (0..<6).map { index in
        let bits = bytes.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self).bigEndian
        return Int64(exactly: Double(bitPattern: bits)) ?? .min
      }
    }
    guard !numbers.contains(.min) else { return nil }
  }

  func admission(of reservation: TokenReservation) -> TokenAdmission {
    let status = status(reservation.limit)
    guard numbers[0] == 1 else {
      let wait: Duration? = numbers[4] < 0 ? nil : .milliseconds(numbers[4])
      return .refused(TokenRefusal(status: status, retryAfter: wait))
    }
    var admitted = reservation
    admitted.isHeld = true
    return .admitted(admitted, status)
  }

  func status(_ limit: TokenLimit) -> BudgetStatus {
    BudgetStatus(
      limit: limit, used: Int(numbers[1]), held: Int(numbers[2]),
      timeUntilReset: .milliseconds(numbers[3]), wasRaised: numbers[5] == 1)
  }
}

extension BudgetError {
  /// Error codes with which Redis rejects a command, or a script's first write, before any change.
  private static let rejectionCodes: Set<Substring> = [
    "ASK", "BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "MOVED", "NOREPLICAS", "OOM",
    "READONLY", "TRYAGAIN",
  ]

  fileprivate init(_ error: RedisError, _ script: RedisScript, _ reservation: TokenReservation) {
    self.init(
      "token budgets: cannot \(script.name): \(error)",
      mayHaveRun: error.mayHaveRun && !Self.isRejection(error), reservation: reservation)
  }

  private static func isRejection(_ error: RedisError) -> Bool {
    guard case .server(let code) = error.kind else { return false }
    if rejectionCodes.contains(code[...]) { return true }
    // Redis 6 wraps errors inside scripts: `ERR Error running script (…): …: -OOM command not …`.
    return error.message.split(separator: " ").contains {
      $0.first == "-" && rejectionCodes.contains($0.dropFirst())
    }
  }
}
