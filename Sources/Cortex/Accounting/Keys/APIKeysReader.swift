import Core
import FoundationEssentials
import LLMProtocols
import ServiceKit

/// Reads the file that `APIKeys` describes.
struct APIKeysReader {
  /// The limit on model patterns per entry.
  private static let maximumModels = 1000

  private static let limitFields = ["budget", "budget_period", "models", "tools"]
  /// `user_budget` and `budget_since` are from earlier versions. The second has no effect.
  private static let keyFields = [
    "sha256", "owner", "name", "team", "expires", "requests_per_minute", "token_limit",
    "user_header", "user_budget", "budget_since",
  ]
  private static let allowedName = ConfiguredName.allowed

  /// What the gateway lacks for budgets in money; nil if it has everything.
  private let budgetsRequire: String?
  private var file = APIKeys()
  /// The team that the file gives each spelling of a user's name.
  private var teamsBySpelling: [String: String] = [:]

  /// - Parameter budgetsRequire: The options that budgets in money need, if they are not set.
  /// - Throws: Every problem in the file. No entry of an invalid file is used.
  static func read(
    _ bytes: [UInt8], budgetsRequire: String? = nil
  ) throws(ConfigurationError) -> APIKeys {
    var reader = APIKeysReader(budgetsRequire: budgetsRequire)
    try ConfigurationObject.read(
      bytes, fields: ["keys", "teams", "users", "default_team", "revoked", "version"],
      quotesUnknownFields: false
    ) { root in
      _ = root.optional("version", toBe: "\(APIKeys.version): a later one needs a later cortex-api")
      {
        (version: Int) in version == APIKeys.version ? version : nil
      }
      if root.has("teams") {
        let fields = limitFields + ["user_budget", "personal_keys", "personal_key_days"]
        root.forEachMember("teams", label: "team", fields: fields) { reader.addTeam($0, named: $1) }
      }
      _ = root.optional("revoked", toBe: "a list of strings of 64 hexadecimal digits") {
        (hashes: [String]) in hashes.allSatisfy { SHA256Hash(parsing: $0) != nil } ? hashes : nil
      }
      reader.file.defaultTeam = reader.team(of: root, field: "default_team")
      if root.has("users") {
        let fields = limitFields + ["team", "blocked"]
        root.forEachMember("users", label: "user", fields: fields) { reader.addUser($0, named: $1) }
      }
      root.forEach("keys", count: 0...APIKeys.maximumKeys, fields: keyFields + limitFields) {
        reader.addKey($0, number: $1)
      }
    }
    reader.separatePatterns()
    return reader.file
  }

  private mutating func addTeam(_ entry: ConfigurationObject, named name: String) {
    if Self.name(name) == nil { entry.report("its name must be \(Self.allowedName)") }
    var defaults = limits(of: entry)
    let budget = MoneyBudget(
      limit: defaults.budget, period: defaults.period, id: "team:\(name)", account: "team:\(name)",
      scope: .team)
    defaults.budget = amount("user_budget", of: entry)
    if defaults.budget == nil { defaults.period = nil }
    let allowsKeys = entry.optional("personal_keys", as: Bool.self, toBe: "true or false")
    let days = entry.optional("personal_key_days", in: 1...PersonalKey.maximumDays)
    if days != nil, !entry.has("personal_keys") {
      entry.report("personal_key_days", #"requires "personal_keys""#)
    }
    file.teams[name] = APIKeys.Team(
      budget: budget, defaults: defaults,
      personalKeyDays: allowsKeys == true ? days ?? PersonalKey.defaultDays : nil)
  }

  private mutating func addUser(_ entry: ConfigurationObject, named written: String) {
    let isBlocked = entry.optional("blocked", as: Bool.self, toBe: "true or false") == true
    // Refusing a block would let its user in.
    let spelling = isBlocked ? ConfiguredName.trimmed(written) : written
    if Self.name(spelling) == nil { entry.report("its name must be \(Self.allowedName)") }
    if spelling.contains("*"), UserPattern(spelling) == nil {
      entry.report("its name must have at most one *")
    }
    if isBlocked { file.blocked.insert(spelling) }
    let name = normalized(spelling)
    var user = APIKeys.User(team: team(of: entry), limits: limits(of: entry))
    teamsBySpelling[spelling] = user.team
    if let earlier = file.users[name] {
      user.team = earlier.team ?? user.team
      user.limits = earlier.limits.restricted(by: user.limits)
      file.mergedUsers.insert(name)
    }
    file.users[name] = user
  }

  private mutating func separatePatterns() {
    for name in file.users.keys.sorted(by: { ($1.utf8.count, $0) < ($0.utf8.count, $1) }) {
      guard let pattern = UserPattern(name), let record = file.users.removeValue(forKey: name)
      else { continue }
      file.patterns.append((pattern, record))
    }
  }

  private mutating func normalized(_ spelling: String) -> String {
    let name = UserName.normalized(spelling)
    if name != spelling { file.capitalizedAddresses.insert(spelling) }
    return name
  }

  private mutating func addKey(_ entry: ConfigurationObject, number: Int) {
    let keyHash = entry.required(
      "sha256", toBe: "a string of 64 hexadecimal digits", SHA256Hash.init(parsing:))
    if keyHash == SHA256Hash(of: "") { entry.report("sha256", "is the hash of an empty key") }
    if entry.has("user_budget") {
      entry.report("user_budget", #"belongs to the key's team: move it to its entry in "teams""#)
    }
    let spelling = entry.required("owner", toBe: Self.allowedName, Self.name)
    if spelling?.contains("*") == true { entry.report("owner", "must be one user, without *") }
    let label = entry.optional("name", toBe: Self.allowedName, Self.name)
    let team = team(of: entry)
    let limits = limits(of: entry)
    let tokenLimit = entry.optional("token_limit", in: 1...Tokens.maximum)
    let requestsPerMinute = entry.optional("requests_per_minute", in: 1...1_000_000)
    let userHeader = entry.optional(
      "user_header", toBe: "the name of a header that holds no credential", Self.header)
    let expiry = entry.optional(
      "expires", toBe: "a date such as 2027-01-31 or a timestamp such as 2027-01-31T12:00:00Z",
      Self.unixTime(endOf:))
    guard let keyHash, let spelling else { return }
    let owner = normalized(spelling)
    file.owners.insert(owner)
    if let team {
      if teamsBySpelling.updateValue(team, forKey: spelling) ?? team != team {
        entry.report("team", "is not that of the owner \(owner), who can have only one")
      }
      let first = file.users[owner]?.team ?? team
      if first != team { file.mergedUsers.insert(owner) }
      file.users[owner, default: .init()].team = first
    }
    // A front end is not the user of its requests, so its own record limits its key.
    let key = APIKey(
      entryNumber: number, keyHash: keyHash, owner: owner, label: label ?? keyHash.abbreviation,
      limits: limits.completed(by: userHeader == nil ? nil : file.users[owner]?.limits),
      requestsPerMinute: requestsPerMinute, tokenLimit: tokenLimit, expiry: expiry,
      userHeader: userHeader)
    if let other = file.keys.updateValue(key, forKey: keyHash) {
      entry.report("sha256", "duplicates entry \(other.entryNumber)")
    }
  }

  private func team(of entry: ConfigurationObject, field: String = "team") -> String? {
    let team = entry.optional(field, toBe: Self.allowedName, Self.name)
    if let team, file.teams[team] == nil {
      let known =
        file.teams.isEmpty ? "" : ", or use \(file.teams.keys.sorted().joined(separator: ", "))"
      entry.report(field, "is not in \"teams\": add it with `cortex-api keys team`\(known)")
    }
    return team
  }

  private func limits(of entry: ConfigurationObject) -> Limits {
    if entry.has("budget_period"), !entry.has("budget"), !entry.has("user_budget") {
      entry.report("budget_period", #"requires "budget""#)
    }
    let models = entry.optional(
      "models",
      toBe:
        "a list of names, each \(ModelPattern.allowed); without the field all models are allowed",
      Self.patterns)
    let tools = entry.optional("tools", toBe: "a list of \(ToolGrant.allowed)") {
      (names: [String]) in
      let grants = names.compactMap(ToolGrant.init)
      return grants.count == names.count ? Set(grants) : nil
    }
    return Limits(
      budget: amount("budget", of: entry),
      period: entry.optional("budget_period", as: Period.Length.self, toBe: "day or month"),
      models: models, tools: tools)
  }

  private func amount(_ field: String, of entry: ConfigurationObject) -> Money? {
    if let budgetsRequire, entry.has(field) { entry.report(field, "requires \(budgetsRequire)") }
    return entry.optional(field, as: Money.self, toBe: "\(Money.allowed), without quotes")
  }

  /// Returns the name of a header whose value may appear in logs and reports, and nil for any other.
  static func header(_ text: String) -> String? {
    let isToken = text.utf8.allSatisfy { $0.isAlphanumeric(or: "-") }
    let isSecret = ["authorization", "x-api-key", "api-key"].contains(text.lowercased())
    return isToken && !isSecret ? name(text) : nil
  }

  private static func patterns(_ texts: [String]) -> [ModelPattern]? {
    let patterns = texts.compactMap(ModelPattern.init)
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

  private static func name(_ text: String) -> String? { ConfiguredName.checked(text) }
}
