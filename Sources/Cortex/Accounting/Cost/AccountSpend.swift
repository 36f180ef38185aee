import JSON

/// What one user or team has spent in a period.
package struct AccountSpend: Sendable {
  /// See `Caller.account`. A team's is `team:NAME`.
  let id: String
  let rows: [(row: LedgerRow, totals: SpendTotals)]

  package var name: String { Caller.name(ofAccount: id) }
  /// A team's spend is also part of its members'.
  package var isTeam: Bool { id.hasPrefix("team:") }
  package var total: SpendTotals { rows.reduce(SpendTotals()) { $0 + $1.totals } }

  /// Returns the sums by model, key or end user, without the rows that have none.
  package func totals(by field: (LedgerRow) -> String) -> [String: SpendTotals] {
    Dictionary(rows.map { (field($0.row), $0.totals) }, uniquingKeysWith: +).filter {
      !$0.key.isEmpty
    }
  }

  /// Writes the fields of a JSON object.
  func write(to writer: inout JSONWriter) {
    writer.field(isTeam ? "team" : "user", name)
    writer.field("cost", total.cost)
    write("model", totals(by: \.model), to: &writer)
    if isTeam { return write("user", totals { UserName.normalized($0.endUser) }, to: &writer) }
    write("key", totals(by: \.key), to: &writer)
    write("end_user", totals(by: \.endUser), to: &writer)
  }

  private func write(_ kind: String, _ sums: [String: SpendTotals], to writer: inout JSONWriter) {
    writer.array(kind + "s") { list in
      for (name, totals) in sums.sorted(by: { $0.key < $1.key }) {
        list.object { object in
          object.field(kind, name)
          object.field("cost", totals.cost)
          object.field("requests", totals.requests)
          object.field("input_tokens", totals.inputTokens)
          object.field("cached_input_tokens", totals.cachedTokens)
          object.field("output_tokens", totals.outputTokens)
          if totals.estimatedRequests > 0 {
            object.field("estimated_requests", totals.estimatedRequests)
          }
        }
      }
    }
  }
}
