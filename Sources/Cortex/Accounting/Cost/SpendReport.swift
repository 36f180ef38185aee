import Core
import JSON
package import LLMProtocols
import NIOHTTP1
package import ServiceKit

/// Reports spend: a caller's own at `GET /v1/spend`, and that of all users at `GET /spend` on the
/// monitor address.
package struct SpendReport: Sendable {
  /// The number of users per response of the monitor address.
  private static let pageSize = 500

  let limiter: SpendLimiter
  let ledger: any SpendLedger

  /// Returns one caller's spend and budget as JSON.
  ///
  /// - Throws: Status 400 for an invalid `period`, 404 without prices, or 503 if Redis fails.
  package func body(for caller: Caller, query: String?) async throws(APIError) -> [UInt8] {
    let period = try Self.period(query)
    var writer = try begin("spend", period)
    let budget = limiter.budget(of: caller)
    let models = try await read { try await ledger.spend(of: caller.account, in: period) }
    Self.write(caller.name, models, to: &writer)
    writer.key("budget")
    if let limit = budget.limit {
      let spent = try await read { try await limiter.spent(of: budget) }
      writer.object { object in
        object.field("limit", limit)
        object.field("period", budget.period.length.rawValue)
        object.field("spent", spent)
        object.field("remaining", limit - spent)
        object.field("resets_at", budget.resetsAt)
      }
    } else {
      writer.null()
    }
    writer.endObject()
    return writer.bytes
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
    var writer = try begin("list", period)
    let accounts = try await read {
      try await ledger.accounts(in: period, after: cursor, limit: Self.pageSize + 1)
    }
    writer.key("data")
    writer.beginArray()
    for account in accounts.prefix(Self.pageSize) {
      let models = try await read { try await ledger.spend(of: account, in: period) }
      writer.object { object in
        object.field("id", account)
        Self.write(Caller.name(ofAccount: account), models, to: &object)
      }
    }
    writer.endArray()
    writer.field("has_more", accounts.count > Self.pageSize)
    writer.endObject()
    return writer.bytes
  }

  /// Opens the response's object and writes the fields that both responses have.
  private func begin(_ object: String, _ period: Period) throws(APIError) -> JSONWriter {
    guard let currency = limiter.currency else {
      throw APIError(
        status: 404,
        ErrorObject(
          "Spend is not recorded, because the gateway runs without --prices.",
          type: "invalid_request_error", code: "prices_not_configured"))
    }
    var writer = JSONWriter()
    writer.beginObject()
    writer.field("object", object)
    writer.field("period", period.name)
    writer.field("currency", currency)
    return writer
  }

  private func read<Value>(_ body: () async throws -> Value) async throws(APIError) -> Value {
    do { return try await body() } catch {
      throw .unavailable("Spend cannot be read, because Redis is unavailable.")
    }
  }

  private static func write(
    _ user: String, _ models: [String: SpendTotals], to writer: inout JSONWriter
  ) {
    writer.field("user", user)
    writer.field("cost", models.values.reduce(Money.zero) { $0 + $1.cost })
    writer.array("models") { list in
      for (model, totals) in models.sorted(by: { $0.key < $1.key }) {
        list.object { object in
          object.field("model", model)
          object.field("cost", totals.cost)
          object.field("requests", totals.requests)
          object.field("input_tokens", totals.inputTokens)
          object.field("output_tokens", totals.outputTokens)
        }
      }
    }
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
