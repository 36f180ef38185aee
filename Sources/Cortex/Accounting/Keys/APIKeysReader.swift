import FoundationEssentials
import LLMProtocols
import ServiceKit

/// Reads the file that `APIKeys` describes.
enum APIKeysReader {
  /// The limit on owner and model names, in bytes.
  static let maximumNameLength = 256
  /// The limit on model patterns per entry.
  static let maximumModels = 1000

  private static let fields = [
    "sha256", "owner", "token_limit", "models", "expires", "budget", "budget_period", "name",
    "team", "requests_per_minute",
  ]

  private static let allowedName =
    "a string of 1 to \(maximumNameLength) bytes without control characters"

  static func read(
    _ bytes: [UInt8], hasPrices: Bool
  ) throws(ConfigurationError) -> [SHA256Hash: APIKey] {
    var keys: [SHA256Hash: APIKey] = [:]
    try ConfigurationObject.read(bytes, fields: ["keys", "teams"], quotesUnknownFields: false) {
      file in
      var teams: [String: MoneyBudget] = [:]
      if file.has("teams") {
        file.forEachMember("teams", label: "team", fields: ["budget", "budget_period"]) {
          entry, name in
          teams[name] = budget(entry, id: "team:\(name)", account: "team:\(name)", hasPrices)
        }
      }
      file.forEach("keys", count: 0...APIKeys.maximumKeys, fields: fields) { entry, number in
        guard let key = key(entry, number: number, teams: teams, hasPrices) else { return }
        if let other = keys.updateValue(key, forKey: key.keyHash) {
          entry.report("sha256", "duplicates entry \(other.entryNumber)")
        }
      }
    }
    return keys
  }

  private static func key(
    _ entry: ConfigurationObject, number: Int, teams: [String: MoneyBudget], _ hasPrices: Bool
  ) -> APIKey? {
    let keyHash = entry.required(
      "sha256", toBe: "a string of 64 hexadecimal digits", SHA256Hash.init(parsing:))
    if keyHash == SHA256Hash(of: "") { entry.report("sha256", "is the hash of an empty key") }
    let owner = entry.required("owner", toBe: allowedName, name)
    let label = entry.optional("name", toBe: allowedName, name)
    let team = entry.optional("team", toBe: allowedName, name)
    let tokenLimit = entry.optional("token_limit", in: 1...Tokens.maximum)
    let requestsPerMinute = entry.optional("requests_per_minute", in: 1...1_000_000)
    let budget = budget(
      entry, id: "key:\(keyHash?.text ?? "")", account: "owner:\(owner ?? "")", hasPrices)
    let models = entry.optional(
      "models",
      toBe: "a list of names, each with at most one *, at its end; without the field all "
        + "models are allowed", patterns)
    let expiry = entry.optional(
      "expires", toBe: "a date such as 2027-01-31 or a timestamp such as 2027-01-31T12:00:00Z",
      unixTime(endOf:))
    guard let keyHash, let owner else { return nil }
    return APIKey(
      entryNumber: number, keyHash: keyHash, owner: owner, label: label ?? keyHash.abbreviation,
      team: team,
      teamBudget: team.map { teams[$0] ?? MoneyBudget(id: "team:\($0)", account: "team:\($0)") },
      requestsPerMinute: requestsPerMinute, tokenLimit: tokenLimit, budget: budget, models: models,
      expiry: expiry)
  }

  private static func budget(
    _ entry: ConfigurationObject, id: String, account: String, _ hasPrices: Bool
  ) -> MoneyBudget? {
    let limit = entry.optional("budget", as: Money.self, toBe: "\(Money.allowed), without quotes")
    let period = entry.optional("budget_period", as: Period.Length.self, toBe: "day or month")
    if !hasPrices, entry.has("budget") {
      entry.report("budget", "requires --model-catalog or --prices")
    }
    if entry.has("budget_period"), !entry.has("budget") {
      entry.report("budget_period", #"requires "budget""#)
    }
    return limit.map { MoneyBudget(limit: $0, period: period, id: id, account: account) }
  }

  private static func patterns(_ texts: [String]) -> [ModelPattern]? {
    let patterns = texts.compactMap { name($0).flatMap(ModelPattern.init) }
    return (1...maximumModels).contains(texts.count) && patterns.count == texts.count
      ? patterns : nil
  }

  /// Parses a UTC timestamp, or a date, which ends at the following midnight. Other time zones and
  /// fractional seconds are rejected.
  static func unixTime(endOf text: String) -> Int64? {
    let isDate = text.utf8.count == 10
    let timestamp = isDate ? text + "T00:00:00Z" : text
    let style = Date.ISO8601FormatStyle()
    // The parser is lenient, so check the shape first, and then that the date really exists.
    guard String(timestamp.map { $0.isASCII && $0.isNumber ? "0" : $0 }) == "0000-00-00T00:00:00Z",
      let date = try? style.parse(timestamp), style.format(date) == timestamp,
      date.timeIntervalSince1970 >= 0
    else { return nil }
    return Int64(date.timeIntervalSince1970) + (isDate ? 86_400 : 0)
  }

  private static func name(_ text: String) -> String? {
    guard (1...maximumNameLength).contains(text.utf8.count),
      text.unicodeScalars.allSatisfy({ $0.properties.generalCategory != .control })
    else { return nil }
    return text
  }
}
