/// What the spend of one account is broken down by.
package struct LedgerRow: Sendable, Hashable {
  /// Clients choose models and end users. Beyond this many rows per account and period, a new row
  /// loses its end user. Beyond twice as many, it counts as `other`.
  static let maximumCount = 1000
  static let other = "other"
  /// A longer name of a model or an end user is not recorded.
  static let maximumNameBytes = 128

  package let model: String
  /// The API key's label; empty without a key.
  package let key: String
  /// The user's team at the time; empty if it had none.
  let team: String
  /// The provider that responded.
  var upstream = ""
  /// The request's `user`, or in a team's account the member; empty if there is none.
  let endUser: String

  init(model: String?, key: String? = nil, team: String? = nil, endUser: String? = nil) {
    func valid(_ text: String) -> String? {
      (1...Self.maximumNameBytes).contains(text.utf8.count)
        && !text.utf8.contains(UInt8(ascii: "\t")) ? text : nil
    }
    self.model = model.flatMap(valid) ?? Self.other
    self.key = key ?? ""
    self.team = team ?? ""
    self.endUser = endUser.flatMap(valid) ?? ""
  }

  init(name: String) {
    let parts =
      name.utf8.split(separator: UInt8(ascii: "\t"), omittingEmptySubsequences: false)
      .map { String(Substring($0)) } + ["", "", "", ""]
    model = parts[0]
    key = parts[1]
    team = parts[2]
    upstream = parts[3]
    endUser = parts[4]
  }

  /// The row as a store keeps it.
  var name: String { nameWithoutEndUser + endUser }
  var nameWithoutEndUser: String { "\(model)\t\(key)\t\(team)\t\(upstream)\t" }
}
