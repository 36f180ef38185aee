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
    let reservation = reservation.held(for: holdFor)
    do throws(BudgetError) {
      let reply = try await run(
        scripts.admit, reservation, keys: keys(of: reservation).all,
        [
          .integer(Int64(reservation.tokens)), .integer(holdFor.clampedMilliseconds),
          .integer(Int64(configuration.maximumHolds)), .integer(Int64(reservation.requiredTokens)),
        ])
      return reply.admission(of: reservation)
    } catch {
      var error = error
      if !error.mayHaveRun { error.reservation.mayBeHeldUntil = nil }
      throw error
    }
  }

  func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Duration?
  ) async throws(BudgetError) -> TokenSettlement {
    var arguments: [RESPArgument] = [
      .integer(Int64(Tokens.clamped(used))), .integer(Int64(reservation.charged)),
      .integer(reservation.expiresAt), .integer(keepFor?.clampedMilliseconds ?? -1),
      .integer(reservation.generation), .integer(reservation.tombstoneMilliseconds),
    ]
    let keys = keys(of: reservation)
    var ledgerKeys: [String] = []
    if let entry = reservation.ledgerEntry {
      let prefix = keys.ledgerPrefix
      arguments += RedisSpendLedger.arguments(for: entry)
      ledgerKeys =
        [prefix + "receipt:" + reservation.id.text] + entry.periods.map { prefix + $0.name }
    }
    let reply: BudgetReply
    do throws(BudgetError) {
      reply = try await run(scripts.settle, reservation, keys: keys.all + ledgerKeys, arguments)
    } catch {
      var error = error
      if error.mayHaveRun { error.reservation.mayBeSettled = true }
      throw error
    }
    // The receipt is needed only if another attempt may still arrive. Otherwise it wastes memory.
    if let receipt = ledgerKeys.first, !reservation.mayBeSettled {
      clients[clients.currentIndex].post(
        RESPCommand("DEL", .string(receipt)), timeout: configuration.timeout)
    }
    if let entry = reservation.ledgerEntry { await listAccount(of: entry, keys) }
    return reply.settlement(of: reservation, keepFor: keepFor)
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
        script, keys: keys, arguments: common + arguments,
        timeout: configuration.timeout)
    } catch {
      throw BudgetError(error, script, reservation)
    }
    guard let reply = BudgetReply(value) else {
      throw BudgetError(
        .unavailable, "token budgets: unexpected reply to the script '\(script.name)'",
        mayHaveRun: true, reservation: reservation)
    }
    return reply
  }
}

/// The reply of `BudgetScripts`, which documents the nine numbers.
private struct BudgetReply: Sendable {
  private let numbers: [Int64]

  init?(_ reply: RESPValue) {
    guard let bytes = reply.bytes, bytes.readableBytes == 9 * 8 else { return nil }
    numbers = bytes.withUnsafeReadableBytes { bytes in
      (0..<9).map { index in
        let bits = bytes.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self).bigEndian
        return Int64(exactly: Double(bitPattern: bits)) ?? .min
      }
    }
    guard !numbers.contains(.min) else { return nil }
  }

  func admission(of reservation: TokenReservation) -> TokenAdmission {
    let status = status(reservation.limit)
    let reason: TokenRefusal.Reason
    switch numbers[0] {
    case 1: return .admitted(settled(reservation), status)
    case -1: reason = .tooLarge
    case -2: reason = .tooManyInFlight
    default: reason = .exhausted
    }
    return .refused(
      TokenRefusal(reason: reason, status: status, retryAfter: duration(numbers[5])))
  }

  func settlement(of reservation: TokenReservation, keepFor: Duration?) -> TokenSettlement {
    let next = settled(reservation)
    return TokenSettlement(
      reservation: next.held(for: next.isHeld ? keepFor : nil),
      status: status(reservation.limit))
  }

  private func settled(_ reservation: TokenReservation) -> TokenReservation {
    var next = reservation
    next.charged = Int(numbers[6])
    next.expiresAt = numbers[7]
    next.generation = numbers[8]
    return next
  }

  private func status(_ limit: TokenLimit) -> BudgetStatus {
    BudgetStatus(
      limit: limit, used: Int(numbers[1]), held: Int(numbers[2]),
      timeUntilAvailable: duration(numbers[3]), timeUntilReset: .milliseconds(numbers[4]))
  }

  private func duration(_ milliseconds: Int64) -> Duration? {
    milliseconds < 0 ? nil : .milliseconds(milliseconds)
  }
}

extension BudgetError {
  /// Error codes with which Redis rejects a command, or a script's first write, before any change.
  private static let rejectionCodes: Set<Substring> = [
    "ASK", "BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "MOVED", "NOREPLICAS", "OOM",
    "READONLY", "TRYAGAIN",
  ]

  fileprivate init(_ error: RedisError, _ script: RedisScript, _ reservation: TokenReservation) {
    let kind: Kind =
      switch error.kind {
      case .cancelled: .cancelled
      case .timedOut: .timedOut
      default: .unavailable
      }
    self.init(
      kind, "token budgets: cannot \(script.name): \(error)",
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
