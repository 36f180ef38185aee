import FoundationEssentials
import JSON

/// Parses the file that `APIKeys` describes, and collects all its problems.
struct APIKeysReader {
  private typealias Problem = APIKeysError.Problem

  /// The limit on owner and model names, in bytes.
  static let maximumNameLength = 256
  /// The limit on model patterns per entry.
  static let maximumModels = 1000

  private var keys: [SHA256Hash: APIKey] = [:]
  private var problems: [Problem] = []

  static func read(_ bytes: [UInt8]) throws(APIKeysError) -> [SHA256Hash: APIKey] {
    var reader = APIKeysReader()
    for (index, node) in try entries(of: bytes).enumerated() {
      reader.read(node, entryNumber: index + 1)
    }
    if !reader.problems.isEmpty { throw APIKeysError(problems: reader.problems) }
    return reader.keys
  }

  private static func entries(of bytes: [UInt8]) throws(APIKeysError) -> [JSONNode] {
    let root: JSONNode
    do throws(JSONError) {
      root = try JSONDocument(
        parsing: bytes, limits: .init(bytes: APIKeys.maximumBytes, depth: 8, values: 1 << 20)
      ).root
    } catch {
      throw APIKeysError(problems: [Problem("it is not valid JSON: \(error)")])
    }
    let members = root.members
    guard members.count == 1, members[0].key == "keys", members[0].value.isArray else {
      throw APIKeysError(
        problems: [Problem(#"it must be an object with only a list "keys""#)])
    }
    let entries = members[0].value.elements
    guard entries.count <= APIKeys.maximumKeys else {
      throw APIKeysError(problems: [Problem("it has more than \(APIKeys.maximumKeys) entries")])
    }
    return entries
  }

  private mutating func read(_ node: JSONNode, entryNumber: Int) {
    let before = problems.count
    var keyHash: SHA256Hash?
    var owner: String?
    var tokenLimit: Int?
    var budget: Money?
    var period: Period.Length?
    var models: [ModelPattern]?
    var expiry: Int64?
    if !node.isObject { return report(entryNumber, nil, "must be an object") }
    var seen: Set<String> = []
    for (name, value) in node.members {
      if !seen.insert(name).inserted {
        report(entryNumber, Self.fields.contains(name) ? name : nil, "appears twice")
        continue
      }
      // Messages never quote a value, which could be a key pasted instead of its hash.
      func require<Value>(_ parsed: Value?, toBe allowed: String) -> Value? {
        if parsed == nil { report(entryNumber, name, "must be \(allowed)") }
        return parsed
      }
      switch name {
      case "sha256":
        keyHash = require(
          value.string.flatMap(SHA256Hash.init(parsing:)), toBe: "a string of 64 hexadecimal digits"
        )
        if keyHash == SHA256Hash(of: "") {
          report(entryNumber, name, "is the hash of an empty key")
        }
      case "owner":
        owner = require(
          Self.name(value),
          toBe: "a string of 1 to \(Self.maximumNameLength) bytes without control characters")
      case "token_limit":
        tokenLimit = require(
          value.integer.flatMap { (1...1_000_000_000_000_000).contains($0) ? $0 : nil },
          toBe: "a whole number from 1 to 10^15, without quotes")
      case "budget":
        budget = require(
          value.number.flatMap(Money.init(parsing:)), toBe: "\(Money.allowed), without quotes")
      case "budget_period":
        period = require(value.string.flatMap(Period.Length.init(rawValue:)), toBe: "day or month")
      case "models":
        models = require(
          Self.patterns(value),
          toBe: "a list of names, each with at most one *, at its end; without the field all "
            + "models are allowed")
      case "expires":
        expiry = require(
          value.string.flatMap(Self.unixTime(endOf:)),
          toBe: "a date such as 2027-01-31 or a timestamp such as 2027-01-31T12:00:00Z")
      default:
        report(
          entryNumber, nil,
          "has an unknown field; allowed: \(Self.fields.joined(separator: ", "))")
      }
    }
    for name in ["sha256", "owner"] where !seen.contains(name) {
      report(entryNumber, name, "is missing")
    }
    if seen.contains("budget_period"), !seen.contains("budget") {
      report(entryNumber, "budget_period", #"requires "budget""#)
    }
    guard problems.count == before, let keyHash, let owner else { return }
    if let other = keys[keyHash] {
      return report(entryNumber, "sha256", "duplicates entry \(other.entryNumber)")
    }
    keys[keyHash] = APIKey(
      entryNumber: entryNumber, keyHash: keyHash, owner: owner, tokenLimit: tokenLimit,
      moneyBudget: budget.map {
        MoneyBudget(limit: $0, period: period, key: "key:\(keyHash.text)")
      },
      models: models, expiry: expiry)
  }

  private static let fields = [
    "sha256", "owner", "token_limit", "models", "expires", "budget", "budget_period",
  ]

  private mutating func report(_ entryNumber: Int, _ field: String?, _ message: String) {
    problems.append(Problem(entryNumber: entryNumber, field: field, message))
  }

  private static func patterns(_ value: JSONNode) -> [ModelPattern]? {
    let elements = value.elements
    let patterns = elements.compactMap { name($0).flatMap(ModelPattern.init) }
    let isValid = (1...maximumModels).contains(elements.count) && patterns.count == elements.count
    return isValid ? patterns : nil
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

  private static func name(_ value: JSONNode) -> String? {
    guard let text = value.string, (1...maximumNameLength).contains(text.utf8.count),
      text.unicodeScalars.allSatisfy({ $0.properties.generalCategory != .control })
    else { return nil }
    return text
  }
}
