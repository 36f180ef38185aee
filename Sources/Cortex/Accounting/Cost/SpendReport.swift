import Core
import JSON
package import LLMProtocols
import NIOHTTP1
package import ServiceKit

/// Reports spend: a caller's own at `GET /v1/spend`, and that of all users at `GET /spend` on the
/// monitor address.
package struct SpendReport: Sendable {
  /// The spend of all users and teams in one period, and their budgets now.
  package struct Overview: Sendable {
    package let period: String
    /// Nil if the gateway has no prices, and so records only requests and tokens.
    package let currency: String?
    package var accounts: [AccountSpend] = []
    package var budgets: [(name: String, balance: Balance)] = []
  }

  /// The number of users per response of the monitor address.
  private static let pageSize = 500

  let limiter: SpendLimiter
  let ledger: any SpendLedger
  let keys: KeyRing?

  /// Returns one caller's spend and budget as JSON.
  ///
  /// - Throws: Status 400 for an invalid `period`, or 503 if Redis fails.
  package func body(for caller: Caller, query: String?) async throws(APIError) -> [UInt8] {
    let period = try Self.period(query)
    var writer = begin("spend", period)
    try await spend(of: caller.account, in: period).write(to: &writer)
    for budget in limiter.budgets(of: caller) {
      writer.key(budget.isOfTeam ? "team_budget" : "budget")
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
    var overview = Overview(period: period.name, currency: limiter.currency)
    var budgets: [MoneyBudget: String] = [:]
    for key in keys?.current.all ?? [] {
      let account = Caller(key).account
      budgets[key.budget ?? limiter.budget(ofAccount: account)] =
        key.budget == nil ? key.owner : "\(key.owner) · \(key.label)"
      if let budget = key.teamBudget { budgets[budget] = "Team \(key.team ?? "")" }
    }
    for id in try await read({ try await ledger.accounts(in: period, after: "", limit: .max) }) {
      let account = try await spend(of: id, in: period)
      overview.accounts.append(account)
      if !account.isTeam, !id.hasPrefix("owner:") {
        budgets[limiter.budget(ofAccount: id)] = account.name
      }
    }
    for (budget, name) in budgets {
      guard let balance = try await read({ try await limiter.balance(of: budget) }) else {
        continue
      }
      overview.budgets.append((name, balance))
    }
    return overview
  }

  /// Returns one page of all users' spend.
  package func respond(to request: MonitorRequest) async -> MonitorResponse {
    do throws(APIError) {
      return MonitorResponse(contentType: "application/json", body: try await list(request.query))
    } catch {
      return MonitorResponse(
        status: HTTPResponseStatus(statusCode: error.status), contentType: "application/json",
        body: error.error.encoded)
    }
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
