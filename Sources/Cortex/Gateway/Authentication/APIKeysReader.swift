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
      switch name {
      case "sha256": keyHash = sha256(value, entryNumber)
      case "owner": owner = ownerName(value, entryNumber)
      case "token_limit": tokenLimit = limit(value, entryNumber)
      case "budget": budget = amount(value, entryNumber)
      case "budget_period": period = periodLength(value, entryNumber)
      case "models": models = patterns(value, entryNumber)
      case "expires": expiry = expiryTime(value, entryNumber)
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

  // MARK: Fields. Messages never quote a value, which could be a key pasted instead of its hash.

  private mutating func sha256(_ value: JSONNode, _ entryNumber: Int) -> SHA256Hash? {
    guard let keyHash = value.string.flatMap(SHA256Hash.init(parsing:)) else {
      report(entryNumber, "sha256", "must be a string of 64 hexadecimal digits")
      return nil
    }
    guard keyHash != SHA256Hash(of: "") else {
      report(entryNumber, "sha256", "is the hash of an empty key")
      return nil
    }
    return keyHash
  }

  private mutating func ownerName(_ value: JSONNode, _ entryNumber: Int) -> String? {
    guard let name = value.string, Self.isName(name) else {
      report(
        entryNumber, "owner",
        "must be a string of 1 to \(Self.maximumNameLength) bytes without control characters")
      return nil
    }
    return name
  }

  private mutating func limit(_ value: JSONNode, _ entryNumber: Int) -> Int? {
    guard let tokens = value.integer, (1...1_000_000_000_000_000).contains(tokens) else {
      report(entryNumber, "token_limit", "must be a whole number from 1 to 10^15, without quotes")
      return nil
    }
    return tokens
  }

  private mutating func amount(_ value: JSONNode, _ entryNumber: Int) -> Money? {
    guard let amount = value.number.flatMap(Money.init(parsing:)) else {
      report(entryNumber, "budget", "must be \(Money.allowed), without quotes")
      return nil
    }
    return amount
  }

  private mutating func periodLength(_ value: JSONNode, _ entryNumber: Int) -> Period.Length? {
    guard let length = value.string.flatMap(Period.Length.init(rawValue:)) else {
      report(entryNumber, "budget_period", "must be day or month")
      return nil
    }
    return length
  }

  private mutating func patterns(_ value: JSONNode, _ entryNumber: Int) -> [ModelPattern]? {
    let elements = value.elements
    let patterns = elements.compactMap { element in
      element.string.flatMap { Self.isName($0) ? ModelPattern($0) : nil }
    }
    guard (1...Self.maximumModels).contains(elements.count), patterns.count == elements.count
    else {
      report(
        entryNumber, "models",
        "must be a list of names, each with at most one *, at its end; without the field all "
          + "models are allowed")
      return nil
    }
    return patterns
  }

  private mutating func expiryTime(_ value: JSONNode, _ entryNumber: Int) -> Int64? {
    guard let end = value.string.flatMap(Self.unixTime(endOf:)) else {
      report(
        entryNumber, "expires",
        "must be a date such as 2027-01-31 or a timestamp such as "
          + "2027-01-31T12:00:00Z")
      return nil
    }
    return end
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

  private static func isName(_ text: String) -> Bool {
    (1...maximumNameLength).contains(text.utf8.count)
      && text.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
  }
}
