/// The keys of a file: who may use the gateway, and for what.
///
/// A JSON object with a list `keys`. Each entry has
/// - `sha256`: the SHA-256 of the key's text in 64 hexadecimal digits, so that the file holds no
///   secret (`printf %s "$KEY" | sha256sum`). Keys are random and long, 128 bits or more: for such
///   a plain hash is enough, as nobody can try them all, which words of people would need a slow one
///   for;
/// - `owner`: who uses it;
/// - `token_limit`, if this key has a budget of its own: tokens in each interval;
/// - `models`, if not all are allowed: names, with a `*` at the end for all that begin so;
/// - `expires`, if it does: a date, the last day on which it is valid, or a moment, both in UTC.
struct APIKeys: Sendable {
  /// The most bytes of a file.
  static let maximumBytes = 8 << 20
  /// The most entries.
  static let maximumKeys = 10_000
  /// The most bytes of a key that is looked up.
  static let maximumKeyLength = 1024

  /// In the order of the file.
  let all: [APIKey]
  private let byDigest: [SHA256Hash: APIKey]

  init() {
    all = []
    byDigest = [:]
  }

  /// - Throws: all that is wrong with the file, which is then not used at all.
  init(parsing bytes: [UInt8]) throws(APIKeysError) {
    byDigest = try APIKeysReader.read(bytes)
    all = byDigest.values.sorted { $0.entry < $1.entry }
  }

  /// The entry of a key that somebody brings, expired or not; nil: it is unknown.
  ///
  /// How long it takes tells nothing about the keys of the file: what is compared are digests, and
  /// who sends keys cannot choose their digests to come closer to one byte by byte.
  func find(_ key: String) -> APIKey? {
    guard !key.isEmpty, key.utf8.count <= Self.maximumKeyLength else { return nil }
    return byDigest[SHA256Hash(of: key)]
  }
}

/// All that is wrong with a file of keys, in words that hold nothing of its secrets.
struct APIKeysError: Error, Sendable, Hashable, CustomStringConvertible {
  struct Problem: Sendable, Hashable, CustomStringConvertible {
    /// From 1; nil: the file as a whole.
    let entry: Int?
    let field: String?
    /// What is wrong, or what is allowed.
    let message: String

    init(entry: Int? = nil, field: String? = nil, _ message: String) {
      self.entry = entry
      self.field = field
      self.message = message
    }

    var description: String {
      let prefix = entry.map { "entry \($0): " } ?? ""
      return prefix + (field.map { "\"\($0)\" " } ?? "") + message
    }
  }

  /// How many are described.
  private static let maximumShown = 10

  /// At least one.
  let problems: [Problem]

  var description: String {
    let texts = problems.prefix(Self.maximumShown).map(\.description)
    let rest = problems.count - texts.count
    return (texts + (rest > 0 ? ["and \(rest) more"] : [])).joined(separator: "; ")
  }
}
