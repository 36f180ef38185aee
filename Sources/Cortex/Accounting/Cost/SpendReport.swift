import Core
import JSON
package import LLMProtocols
import NIOHTTP1
package import Prometheus
package import ServiceKit

/// Reports spend: a caller's own at `GET /v1/spend`, and that of all users at `GET /spend` and
/// `/spend.csv` on the monitor address.
package struct SpendReport: Sendable {
  /// The spend of all users and teams in one period, and their budgets now.
  package struct Overview: Sendable {
    package let period: String
    /// The month before the period, such as `2026-12`.
    package let previousMonth: String
    /// Nil if the gateway has no prices, and so records only requests and tokens.
    package let currency: String?
    package var accounts: [AccountSpend] = []
    package var budgets: [(name: String, balance: Balance)] = []
  }

  private typealias NamedBalance = (
    name: String, team: String?, scope: MoneyBudget.Scope, balance: Balance
  )

  /// The number of users per response of the monitor address.
  private static let pageSize = 500

  let limiter: SpendLimiter
  let ledger: any SpendLedger
  let users: UserDirectory
  let namesUsersInMetrics: Bool

  /// Returns one caller's spend and budget as JSON.
  ///
  /// - Throws: Status 400 for an invalid `period`, or 503 if Redis fails.
  package func body(for caller: Caller, query: String?) async throws(APIError) -> [UInt8] {
    let period = try Self.period(query)
    var writer = begin("spend", period)
    try await spend(of: caller.account, in: period).write(to: &writer)
    for budget in limiter.budgets(of: caller) {
      writer.key(budget.scope == .user ? "budget" : "\(budget.scope)_budget")
      guard let balance = try await read({ try await limiter.balance(of: budget) }) else {
        writer.null()
        continue
      }
      writer.object { object in
        object.field("limit", balance.limit)
        object.field("period", balance.period)
        object.field("spent", balance.spent)
        object.field("remaining", balance.limit - balance.spent)
        object.field("resets_at", balance.resetsAt)
      }
    }
    writer.endObject()
    return writer.bytes
  }

  /// Reads everything for the operator's page. It throws as ``body(for:query:)`` does.
  package func overview(query: String?) async throws(APIError) -> Overview {
    let period = try Self.period(query)
    var overview = Overview(
      period: period.name, previousMonth: period.previousMonth.name, currency: limiter.currency)
    overview.accounts = try await spend(in: period)
    overview.budgets = try await read { try await balances() }.map { ($0.name, $0.balance) }
    return overview
  }

  /// Returns `cortex_budget_used_ratio` for each budget that has been used in its period. Without names,
  /// it is the highest of each scope and team. It is empty if Redis does not respond within two seconds.
  package func metrics() async -> [MetricFamily] {
    guard limiter.currency != nil else { return [] }
    let balances = try? await withDeadline(.now + .seconds(2)) { try await self.balances() }
    let name = MetricName(sanitizing: "cortex_budget_used_ratio")
    var shares: [[MetricLabel]: Double] = [:]
    for budget in balances ?? [] where budget.balance.share > 0 {
      var pairs = [("scope", budget.scope.rawValue), ("team", budget.team ?? "")]
      if namesUsersInMetrics || budget.scope == .team || budget.name == Caller.anonymous.name {
        pairs.insert(("name", budget.name), at: 0)
      }
      let labels = pairs.compactMap { try? MetricLabel($0, $1) }
      // Keys that were written by hand can have the same name.
      shares[labels] = max(shares[labels] ?? 0, budget.balance.share)
    }
    let samples = shares.map { Sample(name, labels: $0.key, value: $0.value) }
    let help = "The part of a budget that is spent in its current period, from 0 to 1."
    return [MetricFamily(name, .gauge, help: help, samples: samples)]
  }

  /// Reads the budgets of all teams, keys and users that have a limit, a hundred in each round trip.
  private func balances() async throws -> [NamedBalance] {
    let file = users.file
    let month = Period(.month, containing: Int64(SystemTime().unixSeconds))
    var readers: [@Sendable () async throws -> NamedBalance?] = []
    for (name, team) in file.teams {
      readers.append { try await balance(of: team.budget, named: "Team \(name)", team: name) }
    }
    for key in file.keys.values {
      guard let budget = limiter.budget(of: key, isFrontEnd: key.userHeader != nil) else {
        continue
      }
      let name = "\(key.owner) · \(key.label)"
      readers.append {
        try await balance(of: budget, named: name, team: file.record(of: key.owner)?.team)
      }
    }
    let owners = file.keys.values.filter { $0.userHeader == nil }.map {
      Caller.account(of: $0.owner)
    }
    for account in Set(try await ledger.accounts(in: month, after: "", limit: .max) + owners)
    where account.hasPrefix("user:") || account == Caller.anonymous.account {
      readers.append { try await balance(ofAccount: account, file) }
    }
    return try await withThrowingTaskGroup(of: NamedBalance?.self) { group in
      var balances: [NamedBalance] = []
      for (index, reader) in readers.enumerated() {
        if index >= 100, case let balance?? = try await group.next() { balances.append(balance) }
        group.addTask { try await reader() }
      }
      for try await case let balance? in group { balances.append(balance) }
      return balances
    }
  }

  private func balance(ofAccount account: String, _ file: APIKeys) async throws
    -> NamedBalance?
  {
    let name = Caller.name(ofAccount: account)
    let claimed = try await users.claimedTeams(of: name)
    let team =
      account == Caller.anonymous.account ? nil : try? file.team(of: name, claimed: claimed)
    let budget = limiter.budget(ofAccount: account, file.limits(ofUser: name, in: team))
    return try await balance(of: budget, named: name, team: team)
  }

  private func balance(of budget: MoneyBudget, named name: String, team: String?) async throws
    -> NamedBalance?
  {
    try await limiter.balance(of: budget).map { (name, team, budget.scope, $0) }
  }

  /// Returns one page of all users' spend as JSON.
  package func respond(to request: MonitorRequest) async -> MonitorResponse {
    do throws(APIError) {
      return .json(try await list(request.query))
    } catch {
      return Self.response(for: error)
    }
  }

  /// Returns all users' spend as a CSV file.
  package func export(_ request: MonitorRequest) async -> MonitorResponse {
    do throws(APIError) {
      let period = try Self.period(request.query)
      return MonitorResponse(
        contentType: "text/csv; charset=utf-8",
        body: SpendTable.encode(
          try await spend(in: period), in: period, currency: limiter.currency),
        headers: ["Content-Disposition": "attachment; filename=spend-\(period.name).csv"])
    } catch {
      return Self.response(for: error)
    }
  }

  private static func response(for error: APIError) -> MonitorResponse {
    .json(error.error.encoded, status: HTTPResponseStatus(statusCode: error.status))
  }

  private func list(_ query: String?) async throws(APIError) -> [UInt8] {
    let period = try Self.period(query)
    let cursor = try Self.parameter("after", query) ?? ""
    var writer = begin("list", period)
    let accounts = try await read {
      try await ledger.accounts(in: period, after: cursor, limit: Self.pageSize + 1)
    }
    var page: [AccountSpend] = []
    for id in accounts.prefix(Self.pageSize) { page.append(try await spend(of: id, in: period)) }
    for (name, isTeam) in [("data", false), ("teams", true)] {
      writer.array(name) { list in
        for account in page where account.isTeam == isTeam {
          list.object { object in
            object.field("id", account.id)
            account.write(to: &object)
          }
        }
      }
    }
    writer.optionalField("last_id", page.last?.id)
    writer.field("has_more", accounts.count > Self.pageSize)
    writer.endObject()
    return writer.bytes
  }

  /// Opens the response's object and writes the fields that both responses have.
  private func begin(_ object: String, _ period: Period) -> JSONWriter {
    var writer = JSONWriter()
    writer.beginObject()
    writer.field("object", object)
    writer.field("period", period.name)
    writer.optionalField("currency", limiter.currency)
    return writer
  }

  private func read<Value>(_ body: () async throws -> Value) async throws(APIError) -> Value {
    do { return try await body() } catch {
      throw .unavailable("Spend cannot be read, because Redis is unavailable.")
    }
  }

  private func spend(in period: Period) async throws(APIError) -> [AccountSpend] {
    var accounts: [AccountSpend] = []
    for id in try await read({ try await ledger.accounts(in: period, after: "", limit: .max) }) {
      accounts.append(try await spend(of: id, in: period))
    }
    return accounts
  }

  private func spend(of id: String, in period: Period) async throws(APIError) -> AccountSpend {
    let rows = try await read { try await ledger.spend(of: id, in: period) }
    return AccountSpend(id: id, rows: rows.map { (LedgerRow(name: $0.key), $0.value) })
  }

  private static func period(_ query: String?) throws(APIError) -> Period {
    let text = try parameter("period", query) ?? "month"
    guard let period = Period(parsing: text, now: Int64(SystemTime().unixSeconds)) else {
      throw .invalidRequest(
        "period must be day, month, or a date such as 2027-01 or 2027-01-31.", param: "period")
    }
    return period
  }

  private static func parameter(_ name: String, _ query: String?) throws(APIError) -> String? {
    guard let item = QueryItem.split(query).last(where: { $0.name == name }) else { return nil }
    return try QueryItem.decode(item.value)
  }
}
