import JSON

/// Reads a file of keys, see ``APIKeys``, and collects its faults.
struct APIKeysReader {
  private typealias Fault = APIKeysError.Fault

  /// The most bytes of a name.
  static let maximumNameLength = 256
  /// The most patterns of an entry.
  static let maximumModels = 1000

  private var keys: [KeyDigest: APIKey] = [:]
  private var faults: [Fault] = []

  static func read(_ bytes: [UInt8]) throws(APIKeysError) -> [KeyDigest: APIKey] {
    var reader = APIKeysReader()
    for (index, node) in try entries(of: bytes).enumerated() {
      reader.read(node, entry: index + 1)
    }
    if !reader.faults.isEmpty { throw APIKeysError(faults: reader.faults) }
    return reader.keys
  }

  private static func entries(of bytes: [UInt8]) throws(APIKeysError) -> [JSONNode] {
    let root: JSONNode
    do throws(JSONError) {
      root = try JSONDocument(
        parsing: bytes, limits: .init(bytes: APIKeys.maximumBytes, depth: 8, values: 1 << 20)
      ).root
    } catch {
      throw APIKeysError(faults: [Fault("it is no JSON that can be read: \(error)")])
    }
    let members = root.members
    guard members.count == 1, members[0].key == "keys", members[0].value.isArray else {
      throw APIKeysError(
        faults: [Fault(#"it has to be an object with a list "keys", and nothing else"#)])
    }
    let entries = members[0].value.elements
    guard entries.count <= APIKeys.maximumKeys else {
      throw APIKeysError(faults: [Fault("it has more than \(APIKeys.maximumKeys) entries")])
    }
    return entries
  }

  private mutating func read(_ node: JSONNode, entry: Int) {
    let before = faults.count
    var digest: KeyDigest?
    var owner: String?
    var tokenLimit: Int?
    var models: [ModelPattern]?
    var expiry: Int64?
    if !node.isObject { return note(entry, nil, "has to be an object") }
    var seen: Set<String> = []
    for (name, value) in node.members {
      if !seen.insert(name).inserted {
        note(entry, Self.isKnown(name) ? name : nil, "is there twice")
        continue
      }
      switch name {
      case "sha256": digest = sha256(value, entry)
      case "owner": owner = ownerName(value, entry)
      case "token_limit": tokenLimit = limit(value, entry)
      case "models": models = patterns(value, entry)
      case "expires": expiry = end(value, entry)
      default:
        note(entry, nil, "has a field that is not known; allowed: \(Self.known)")
      }
    }
    for name in ["sha256", "owner"] where !seen.contains(name) { note(entry, name, "is missing") }
    guard faults.count == before, let digest, let owner else { return }
    if let other = keys[digest] {
      return note(entry, "sha256", "is that of entry \(other.entry) too: each key is there once")
    }
    keys[digest] = APIKey(
      entry: entry, digest: digest, owner: owner, tokenLimit: tokenLimit, models: models,
      expiry: expiry)
  }

  private static let fields = ["sha256", "owner", "token_limit", "models", "expires"]
  private static let known = fields.joined(separator: ", ")
  private static func isKnown(_ name: String) -> Bool { fields.contains(name) }

  private mutating func note(_ entry: Int, _ field: String?, _ message: String) {
    faults.append(Fault(entry: entry, field: field, message))
  }

  // MARK: Fields. Their values are not repeated: a key may be where its hash should be.

  private mutating func sha256(_ value: JSONNode, _ entry: Int) -> KeyDigest? {
    guard let digest = value.string.flatMap(KeyDigest.init(parsing:)) else {
      note(entry, "sha256", "has to be a text of 64 hexadecimal digits")
      return nil
    }
    guard digest != KeyDigest(of: "") else {
      note(entry, "sha256", "is the hash of nothing: the key was empty when it was made")
      return nil
    }
    return digest
  }

  private mutating func ownerName(_ value: JSONNode, _ entry: Int) -> String? {
    guard let name = value.string, Self.isName(name) else {
      note(
        entry, "owner",
        "has to be a text of 1 to \(Self.maximumNameLength) bytes without control characters")
      return nil
    }
    return name
  }

  private mutating func limit(_ value: JSONNode, _ entry: Int) -> Int? {
    guard let tokens = value.integer, (1...1_000_000_000_000_000).contains(tokens) else {
      note(entry, "token_limit", "has to be a whole number from 1 to 10^15, without quotes")
      return nil
    }
    return tokens
  }

  private mutating func patterns(_ value: JSONNode, _ entry: Int) -> [ModelPattern]? {
    let elements = value.elements
    let patterns = elements.compactMap { element in
      element.string.flatMap { Self.isName($0) ? ModelPattern($0) : nil }
    }
    guard (1...Self.maximumModels).contains(elements.count), patterns.count == elements.count
    else {
      note(
        entry, "models",
        "has to be a list of names, each with at most one *, at its end; without the field all "
          + "models are allowed")
      return nil
    }
    return patterns
  }

  private mutating func end(_ value: JSONNode, _ entry: Int) -> Int64? {
    guard let end = value.string.flatMap(CalendarTime.end(parsing:)) else {
      note(
        entry, "expires",
        "has to be a date such as 2027-01-31 or a moment such as "
          + "2027-01-31T12:00:00Z")
      return nil
    }
    return end
  }

  private static func isName(_ text: String) -> Bool {
    (1...maximumNameLength).contains(text.utf8.count)
      && text.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
  }
}
