package import Core
package import Redis

/// Budgets on one Redis server (6 or later), which all replicas share.
///
/// All keys have a time to live, the clock is the server's, and names of users are not in it. A
/// server that evicts keys forgets what was used: give it `maxmemory-policy noeviction`.
package final class RedisTokenBudgetStore: TokenBudgetStore {
  package struct Configuration: Sendable {
    /// Goes in front of every key in Redis.
    package var keyPrefix = "cortex:"
    /// How long a step may take.
    package var timeout = Duration.milliseconds(500)
    /// Requests of one user in flight.
    package var maximumHolds = 10_000

    package init() {}
  }

  private let clients: EventLoopLanes<RedisClient>
  private let configuration: Configuration
  private let scripts: BudgetScripts

  /// - Parameter clients: all of the same server. Whoever made them runs them.
  package convenience init(
    clients: EventLoopLanes<RedisClient>, configuration: Configuration = Configuration()
  ) {
    self.init(clients: clients, configuration: configuration, scripts: .atServerTime)
  }

  init(
    clients: EventLoopLanes<RedisClient>, configuration: Configuration, scripts: BudgetScripts
  ) {
    self.clients = clients
    self.configuration = configuration
    self.scripts = scripts
  }

  package func admit(
    _ user: String, limit: TokenLimit, estimate: Int?, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission {
    let reservation = TokenReservation(user, limit: limit, estimate: estimate).held(for: holdFor)
    do throws(BudgetError) {
      let answer = try await run(
        scripts.admit, reservation,
        [
          .integer(Int64(reservation.tokens)), .integer(holdFor.holding),
          .integer(Int64(configuration.maximumHolds)),
        ])
      return answer.admission(of: reservation)
    } catch {
      var error = error
      if !error.mayHaveRun { error.reservation.mayBeHeldUntil = nil }
      throw error
    }
  }

  package func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Duration?
  ) async throws(BudgetError) -> TokenSettlement {
    let answer = try await run(
      scripts.settle, reservation,
      [
        .integer(Int64(Tokens.ofRequest(used))), .integer(Int64(reservation.charged)),
        .integer(reservation.end), .integer(keepFor?.holding ?? -1),
        .integer(reservation.generation), .integer(reservation.unansweredFor),
      ])
    return answer.settlement(of: reservation, keepFor: keepFor)
  }

  private func run(
    _ script: RedisScript, _ reservation: TokenReservation, _ arguments: [RESPArgument]
  ) async throws(BudgetError) -> BudgetAnswer {
    let limit = reservation.limit
    let keys = BudgetKeys(prefix: configuration.keyPrefix, user: reservation.user, limit: limit)
    let terms: [RESPArgument] = [
      .integer(limit.length), .integer(limit.width), .integer(Int64(limit.tokens)),
      .string(reservation.id.text),
    ]
    let reply: RESPValue
    do throws(RedisError) {
      reply = try await clients[clients.current].evaluate(
        script, keys: keys.all, arguments: terms + arguments, timeout: configuration.timeout)
    } catch {
      throw BudgetError(error, script, reservation)
    }
    guard let answer = BudgetAnswer(reply) else {
      throw BudgetError(
        .unavailable, "token budgets: Redis answers '\(script.name)' with something else",
        mayHaveRun: true, reservation: reservation)
    }
    return answer
  }
}
