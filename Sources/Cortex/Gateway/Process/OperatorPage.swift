import Accounting
import Core
import LLMProtocols
import NIOHTTP1
import Providers
import ServiceKit
import StatusPage

/// The read-only page at `/` of the monitor address: spend, budgets and the health of upstreams.
struct OperatorPage: Sendable {
  /// A row of a table. The style, a CSS class, applies to its last cell.
  private typealias Row = (cells: [String], style: String?)

  private static let maximumRows = 50

  let accountant: Accountant
  let providers: ProviderSet
  /// Says whose spend it is, such as "on all replicas".
  let scope: String

  func respond(to request: MonitorRequest) async -> MonitorResponse {
    var overview: SpendReport.Overview?
    var failure: APIError?
    do { overview = try await accountant.spendReport.overview(query: request.query) } catch {
      failure = error
    }
    let document = PageLayout.document(title: "cortex-api") { html in
      html.element("header") { header(overview, &$0) }
      html.element("main", ["class": "figures"]) { html in
        if let failure {
          html.element("p", ["class": "banner", "role": "status"], failure.error.message)
        }
        for case (let source, let reason?) in accountant.priceSources {
          let text = "The latest prices of the \(source) are not in use: \(reason.oneLine(to: 300))"
          html.element("p", ["class": "banner", "role": "status"], text)
        }
        if let reason = accountant.users.keys?.failure {
          let text = "The keys file cannot be used, so earlier keys still work: \(reason.oneLine())"
          html.element("p", ["class": "banner", "role": "status"], text)
        }
        if let reason = accountant.users.tokens?.failure {
          let text = "The keys of the token issuer cannot be loaded: \(reason)"
          html.element("p", ["class": "banner", "role": "status"], text)
        }
        html.element("div", ["class": "panels"]) { html in
          table(
            "Upstreams", ["Upstream", "Slots in use", "Queued", "Status"], providers.all.map(row),
            &html)
          guard let overview else { return }
          let budgets = overview.budgets.sorted {
            ($1.balance.share, $0.name) < ($0.balance.share, $1.name)
          }
          table(
            "Budgets", ["Budget of", "Spent", "Limit", "Used"],
            budgets.map { row($0.name, $0.balance) }, &html)
        }
        if let overview { spendTables(overview, &html) }
      }
      html.markup(#"<footer><a href="spend">JSON</a><a href="readyz">Readiness</a></footer>"#)
    }
    return PageLayout.response(document, status: failure?.status == 400 ? .badRequest : .ok)
  }

  private func header(_ overview: SpendReport.Overview?, _ html: inout HTMLWriter) {
    let replica = ProcessEnvironment.current["HOSTNAME"] ?? ""
    PageLayout.heading("cortex-api", replica: replica, asOf: SystemTime().unixSeconds, to: &html)
    html.element("dl") { html in
      if let overview, let currency = overview.currency {
        let cost = overview.accounts.filter { !$0.isTeam }.reduce(Money.zero) { $0 + $1.total.cost }
        html.total("\(currency) in \(overview.period)", text(cost))
      }
      let failing = providers.all.count { !$0.health.failingModels.isEmpty }
      html.total("upstreams failing", "\(failing)", isHighlighted: failing > 0)
    }
  }

  private func spendTables(_ overview: SpendReport.Overview, _ html: inout HTMLWriter) {
    html.element("div", ["class": "controls"]) { html in
      html.element(
        "p", ["class": "quiet", "id": "count"], "Spend in \(overview.period) (UTC), \(scope).")
      html.element("nav") { html in
        html.markup(#"<a href="?period=day">Today</a><a href="?">This month</a>"#)
        html.element("a", ["href": "?period=\(overview.previousMonth)"], overview.previousMonth)
        html.element("a", ["href": "spend.csv?period=\(overview.period)"], "CSV")
      }
    }
    func write(_ kind: String, _ sums: [(String, SpendTotals)], _ html: inout HTMLWriter) {
      let sorted = Dictionary(sums, uniquingKeysWith: +).sorted {
        ($1.value.cost, $0.key) < ($0.value.cost, $1.key)
      }
      let rows = sorted.map { name, totals -> Row in
        let counts = [
          totals.requests, totals.estimatedRequests, totals.inputTokens, totals.outputTokens,
        ].map {
          HumanFormat.count($0)
        }
        return ([name] + counts + [overview.currency == nil ? "–" : text(totals.cost)], nil)
      }
      table(
        kind + "s",
        [
          kind, "Requests", "Estimated", "Tokens in", "Tokens out",
          overview.currency ?? "Cost",
        ], rows,
        &html)
    }
    let users = overview.accounts.filter { !$0.isTeam }
    html.element("div", ["class": "panels"]) { html in
      write("Team", overview.accounts.filter(\.isTeam).map { ($0.name, $0.total) }, &html)
      write("Model", users.flatMap { $0.totals(by: \.model).map { ($0, $1) } }, &html)
    }
    html.element("div", ["class": "panels"]) { html in
      write("User", users.map { ($0.name, $0.total) }, &html)
      write(
        "Key",
        users.flatMap { user in user.totals(by: \.key).map { ("\(user.name) · \($0)", $1) } }, &html
      )
    }
  }

  private func table(_ title: String, _ columns: [String], _ rows: [Row], _ html: inout HTMLWriter)
  {
    html.element("section", ["class": "card", "aria-label": title]) { html in
      html.element("h2", title)
      if rows.isEmpty { return html.element("p", ["class": "quiet"], "None.") }
      html.element("table") { html in
        html.tableHead(columns)
        for (cells, style) in rows.prefix(Self.maximumRows) {
          html.element("tr", ["data-key": cells[0]]) { html in
            html.element("th", ["scope": "row"], cells[0])
            for cell in cells.dropFirst().dropLast() { html.element("td", cell) }
            html.element("td", ["class": style], cells[cells.count - 1])
          }
        }
      }
      if rows.count > Self.maximumRows {
        html.element(
          "p", ["class": "quiet"], "\(rows.count - Self.maximumRows) more are not shown.")
      }
    }
  }

  private func row(_ provider: Provider) -> Row {
    var load = ["–", "–"]
    if let counts = provider.slots?.counts, let limit = provider.configuration.maximumConcurrent {
      load = ["\(counts.active) of \(limit)", "\(counts.waiting)"]
    }
    let failing = provider.health.failingModels
    if failing.isEmpty, !provider.health.hasSucceeded {
      return ([provider.name] + load + ["No response yet"], "quiet")
    }
    guard !failing.isEmpty else { return ([provider.name] + load + ["Healthy"], "good") }
    let models = failing.filter { !$0.isEmpty }.joined(separator: ", ").oneLine(to: 48)
    return ([provider.name] + load + [models.isEmpty ? "Failing" : "Failing: \(models)"], "bad")
  }

  private func row(_ name: String, _ balance: Balance) -> Row {
    let share = balance.share
    let cells = [
      name, text(balance.spent), "\(text(balance.limit)) per \(balance.period)",
      share < 1 ? "\(Int(share * 100)) %" : "Spent",
    ]
    return (cells, share < 0.8 ? "good" : share < 1 ? "queued" : "bad")
  }

  /// Rounds to two decimal places.
  private func text(_ amount: Money) -> String {
    let cents = Int((amount.approximation * 100).rounded())
    if cents == 0, amount > .zero { return "< 0.01" }
    return "\(HumanFormat.count(cents / 100)).\(String(100 + cents % 100).dropFirst())"
  }
}
