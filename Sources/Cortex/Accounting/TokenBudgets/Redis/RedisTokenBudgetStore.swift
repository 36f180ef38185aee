import Core
import LLMProtocols
import Redis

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

  private let clients: PerEventLoop<RedisClient>
  private let configuration: Configuration
  private let scripts: BudgetScripts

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
    _ user: String, limit: TokenLimit, estimate: Int?, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission {
    let reservation = TokenReservation(user, limit: limit, estimate: estimate).held(for: holdFor)
    do throws(BudgetError) {
      let reply = try await run(
        scripts.admit, reservation,
        [
          .integer(Int64(reservation.tokens)), .integer(holdFor.clampedMilliseconds),
          .integer(Int64(configuration.maximumHolds)),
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
    var ledgerKeys: [String] = []
    if let entry = reservation.ledgerEntry, used > 0 {
      let prefix = configuration.keyPrefix
      arguments += RedisSpendLedger.arguments(for: entry)
      ledgerKeys =
        ["\(prefix)receipt:\(reservation.id.text)"]
        + RedisSpendLedger.keys(for: entry, prefix: prefix)
    }
    let reply: BudgetReply
    do throws(BudgetError) {
      reply = try await run(scripts.settle, reservation, arguments, ledgerKeys: ledgerKeys)
    } catch {
      var error = error
      if error.mayHaveRun { error.reservation.mayBeSettled = true }
      throw error
    }
    // The receipt is needed only if another attempt may still arrive. Otherwise it wastes memory.
    if let receipt = ledgerKeys.first, !reservation.mayBeSettled {
      _ = try? await clients[clients.currentIndex].send(
        RESPCommand("DEL", .string(receipt)), timeout: configuration.timeout)
    }
    return reply.settlement(of: reservation, keepFor: keepFor)
  }

  private func run(
    _ script: RedisScript, _ reservation: TokenReservation, _ arguments: [RESPArgument],
    ledgerKeys: [String] = []
  ) async throws(BudgetError) -> BudgetReply {
    let limit = reservation.limit
    let keys = BudgetKeys(prefix: configuration.keyPrefix, user: reservation.user, limit: limit)
    let common: [RESPArgument] = [
      .integer(limit.windowMilliseconds), .integer(limit.bucketMilliseconds),
      .integer(Int64(limit.tokens)),
      .string(reservation.id.text),
    ]
    let value: RESPValue
    do throws(RedisError) {
      value = try await clients[clients.currentIndex].evaluate(
        script, keys: keys.all + ledgerKeys, arguments: common + arguments,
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

/// The Redis keys of one user's budget. They share a hash tag, so a cluster keeps them on one node.
struct BudgetKeys: Sendable {
  /// The scripts' KEYS:
  /// - `used`: A hash of tokens by bucket number, with their sum `used` and the `first` and `last`
  ///   bucket numbers.
  /// - `holds`: A hash of `"tokens charged"` by reservation ID, with their outstanding total `held`
  ///   and a random `generation` that changes if the hash is lost.
  /// - `ends`: A sorted set of reservation IDs by expiry, in Unix milliseconds.
  let all: [String]

  init(prefix: String, user: SHA256Hash, limit: TokenLimit) {
    // The interval is in the key, because bucket numbers depend on it.
    let start =
      "\(prefix)tokens:{\(user.text)}:\(limit.windowMilliseconds)/\(TokenLimit.bucketCount):"
    all = [start + "used", start + "holds", start + "ends"]
  }
}

/// The reply of `BudgetScripts`, which documents the nine numbers.
private struct BudgetReply: Sendable {
  private let numbers: [Int64]

  init?(_ reply: RESPValue) {
    let numbers = (reply.array ?? []).compactMap(\.integer)
    guard numbers.count == 9 else { return nil }
    self.numbers = numbers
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
