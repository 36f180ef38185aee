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
    "team", "requests_per_minute", "tools", "user_header", "user_budget", "budget_since",
  ]

  private typealias Team = (budget: MoneyBudget, tools: Set<ToolGrant>)

  private static let allowedName =
    "a string of 1 to \(maximumNameLength) bytes without control characters"

  static func read(
    _ bytes: [UInt8], hasPrices: Bool
  ) throws(ConfigurationError) -> (
    keys: [SHA256Hash: APIKey], userTools: [String: Set<ToolGrant>]
  ) {
    var keys: [SHA256Hash: APIKey] = [:]
    var users: [String: Set<ToolGrant>] = [:]
    try ConfigurationObject.read(
      bytes, fields: ["keys", "teams", "users"], quotesUnknownFields: false
    ) { file in
      var teams: [String: Team] = [:]
      if file.has("teams") {
        file.forEachMember("teams", label: "team", fields: ["budget", "budget_period", "tools"]) {
          entry, name in
          var budget = MoneyBudget(id: "team:\(name)", account: "team:\(name)", scope: .team)
          budget.limit = limit("budget", of: entry, hasPrices)
          budget.period = period(of: entry)
          teams[name] = (budget, tools(of: entry))
        }
      }
      if file.has("users") {
        file.forEachMember("users", label: "user", fields: ["tools"]) { users[$1] = tools(of: $0) }
      }
      file.forEach("keys", count: 0...APIKeys.maximumKeys, fields: fields) { entry, number in
        guard let key = key(entry, number: number, teams: teams, hasPrices) else { return }
        if let other = keys.updateValue(key, forKey: key.keyHash) {
          entry.report("sha256", "duplicates entry \(other.entryNumber)")
        }
      }
    }
    return (keys, users)
  }

  private static func key(
    _ entry: ConfigurationObject, number: Int, teams: [String: Team], _ hasPrices: Bool
  ) -> APIKey? {
    let keyHash = entry.required(
      "sha256", toBe: "a string of 64 hexadecimal digits", SHA256Hash.init(parsing:))
    if keyHash == SHA256Hash(of: "") { entry.report("sha256", "is the hash of an empty key") }
    let owner = entry.required("owner", toBe: allowedName, name)
    let label = entry.optional("name", toBe: allowedName, name)
    let team = entry.optional("team", toBe: allowedName, name)
    if let team, teams[team] == nil {
      entry.report("team", "is not in \"teams\": add it with `cortex-api keys team`")
    }
    let tokenLimit = entry.optional("token_limit", in: 1...Tokens.maximum)
    let requestsPerMinute = entry.optional("requests_per_minute", in: 1...1_000_000)
    let period = period(of: entry)
    let since = entry.optional("budget_since", toBe: "a month such as 2027-01") { (text: String) in
      unixTime(endOf: text + "-01") == nil ? nil : text
    }
    let budget = limit("budget", of: entry, hasPrices).map {
      MoneyBudget(
        limit: $0, period: period, id: "key:\(keyHash?.text ?? "")",
        account: "owner:\(owner ?? "")", scope: .key, inheritedMonth: since)
    }
    let userHeader = userHeader(of: entry, owner: owner)
    let userBudget = limit("user_budget", of: entry, hasPrices).map { ($0, period) }
    let tools = tools(of: entry).union(team.flatMap { teams[$0]?.tools } ?? [])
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
      team: team, teamBudget: team.flatMap { teams[$0]?.budget },
      requestsPerMinute: requestsPerMinute, tokenLimit: tokenLimit, budget: budget, models: models,
      expiry: expiry, tools: tools, userHeader: userHeader, userBudget: userBudget)
  }

  private static func limit(_ field: String, of entry: ConfigurationObject, _ hasPrices: Bool)
    -> Money?
  {
    if !hasPrices, entry.has(field) { entry.report(field, "requires --model-catalog or --prices") }
    return entry.optional(field, as: Money.self, toBe: "\(Money.allowed), without quotes")
  }

  private static func period(of entry: ConfigurationObject) -> Period.Length? {
    if entry.has("budget_period"), !entry.has("budget"), !entry.has("user_budget") {
      entry.report("budget_period", #"requires "budget""#)
    }
    return entry.optional("budget_period", as: Period.Length.self, toBe: "day or month")
  }

  private static func tools(of entry: ConfigurationObject) -> Set<ToolGrant> {
    let grants = entry.optional("tools", toBe: "a list of \(ToolGrant.allowed)") {
      (names: [String]) in
      let grants = names.compactMap(ToolGrant.init)
      return grants.count == names.count ? Set(grants) : nil
    }
    return grants ?? []
  }

  private static func userHeader(of entry: ConfigurationObject, owner: String?) -> String? {
    if entry.has("user_budget"), !entry.has("user_header") {
      entry.report("user_budget", #"requires "user_header""#)
    }
    // People are named OWNER/PERSON, so one owner could otherwise name those of another.
    if entry.has("user_header"), owner?.utf8.contains(UInt8(ascii: "/")) == true {
      entry.report("user_header", "requires an owner without a slash")
    }
    // The name ends up in logs and reports, so it must not be a header that has the key.
    return entry.optional("user_header", toBe: "the name of a header that holds no credential") {
      (text: String) in
      let isToken = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
      let isSecret = ["authorization", "x-api-key", "api-key"].contains(text.lowercased())
      return isToken && !isSecret ? name(text) : nil
    }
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
