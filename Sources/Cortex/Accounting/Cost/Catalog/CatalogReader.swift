import JSON
import ServiceKit

/// Builds a ``ModelCatalog`` from its JSON text as that arrives.
///
/// The text has several megabytes, so only one member of its object is kept and parsed at a time.
struct CatalogReader {
  static let maximumBytes = 64 << 20
  private static let maximumMemberBytes = 1 << 20

  private var catalog = ModelCatalog()
  /// The current member, after an opening brace.
  private var pending: [UInt8] = []
  private var byteCount = 0
  private var depth = 0
  private var isInString = false
  private var isEscaped = false

  /// - Throws: If the text is not a JSON object, or is too long.
  mutating func add(_ bytes: some Collection<UInt8>) throws(ConfigurationError) {
    byteCount += bytes.count
    guard byteCount <= Self.maximumBytes, pending.count <= Self.maximumMemberBytes else {
      throw ConfigurationError(problems: ["it is larger than 64 MiB, or an entry than 1 MiB"])
    }
    for byte in bytes {
      guard endsMember(byte) else {
        pending.append(byte)
        continue
      }
      pending.append(UInt8(ascii: "}"))
      try parsePending()
      pending = [UInt8(ascii: "{")]
    }
  }

  /// - Throws: If the text is incomplete, or has no model with prices.
  mutating func finish() throws(ConfigurationError) -> ModelCatalog {
    try parsePending()
    guard catalog.pricedCount > 0 else {
      throw ConfigurationError(problems: ["it has no model with prices in LiteLLM's format"])
    }
    return catalog
  }

  private mutating func endsMember(_ byte: UInt8) -> Bool {
    if isInString {
      isInString = isEscaped || byte != UInt8(ascii: "\"")
      isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
      return false
    }
    switch byte {
    case UInt8(ascii: "\""): isInString = true
    case UInt8(ascii: "{"), UInt8(ascii: "["): depth += 1
    case UInt8(ascii: "}"), UInt8(ascii: "]"): depth -= 1
    default: break
    }
    return byte == UInt8(ascii: ",") && depth == 1
  }

  private mutating func parsePending() throws(ConfigurationError) {
    guard let root = try? JSONDocument(parsing: pending).root, root.isObject else {
      throw ConfigurationError(problems: ["it is not a complete JSON object"])
    }
    for (name, value) in root.members { catalog.add(name, value) }
  }
}
