/// Encodes spend as CSV (RFC 4180), with one line for each row of the ledger.
enum SpendTable {
  private static let columns = [
    "period", "team", "user", "key", "end_user", "model", "upstream", "requests", "input_tokens",
    "cached_input_tokens", "output_tokens", "cost", "currency", "estimated_requests",
  ]

  /// Teams' accounts are left out, so that the lines add up to the total.
  ///
  /// - Parameter currency: Nil leaves the cost empty.
  static func encode(_ accounts: [AccountSpend], in period: Period, currency: String?) -> [UInt8] {
    var lines = [columns]
    for account in accounts where !account.isTeam {
      for (row, totals) in account.rows.sorted(by: { $0.row.name < $1.row.name }) {
        let names = [row.team, account.name, row.key, row.endUser, row.model, row.upstream]
        let counts = [
          totals.requests, totals.inputTokens, totals.cachedTokens, totals.outputTokens,
        ]
        let cost = currency.map { [totals.cost.description, cell($0)] } ?? ["", ""]
        let estimated = [String(totals.estimatedRequests)]
        lines.append([period.name] + names.map(cell) + counts.map(String.init) + cost + estimated)
      }
    }
    return lines.flatMap { Array(($0.joined(separator: ",") + "\r\n").utf8) }
  }

  /// Clients choose names, so one that a spreadsheet would run as a formula gets an apostrophe.
  private static func cell(_ text: String) -> String {
    let quote = UInt8(ascii: "\"")
    var bytes = [quote]
    if let first = text.utf8.first, "=+-@\t\r\n".utf8.contains(first) { bytes += "'".utf8 }
    for byte in text.utf8 { bytes += byte == quote ? [quote, quote] : [byte] }
    return String(decoding: bytes + [quote], as: UTF8.self)
  }
}
