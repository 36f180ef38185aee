import Core

/// What of all keys somebody wants to see: `?key=`, `?filter=`, `?limit=`.
package struct ViewQuery: Sendable, Hashable {
  /// Exactly this key, `<namespace>/<key>`.
  package var key: String?
  /// Part of the key.
  package var filter: String?
  package var limit = defaultLimit

  package static let defaultLimit = 100
  package static let largestLimit = 1000

  package init() {}

  /// What is wrong with a query, and what is allowed.
  package struct Fault: Error, Hashable {
    package let message: String
  }

  /// - Parameter query: what follows `?`.
  package init(parsing query: String?) throws(Fault) {
    for field in (query ?? "").utf8.split(separator: UInt8(ascii: "&")) {
      let parts = field.split(
        separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
      guard let name = PercentEncoding.decodeText(parts[0], plusIsSpace: true),
        let value = PercentEncoding.decodeText(Array(parts.dropFirst().joined()), plusIsSpace: true)
      else { throw Fault(message: "the query is not percent-encoded UTF-8") }
      // A form sends its fields also when they are empty.
      if value.isEmpty { continue }
      switch name {
      case "key": key = value
      case "filter": filter = value
      case "limit":
        guard let number = Int(value), (1...Self.largestLimit).contains(number) else {
          throw Fault(message: "limit must be a whole number from 1 to \(Self.largestLimit)")
        }
        limit = number
      default:
        throw Fault(message: "there is no such parameter; allowed are key, filter and limit")
      }
    }
  }

  /// Whether the query lets a key through, whatever the limit.
  package func matches(_ text: String) -> Bool {
    // Byte by byte, as stores compare.
    if let key, !text.utf8.elementsEqual(key.utf8) { return false }
    guard let filter else { return true }
    return text.lowercased().contains(filter.lowercased())
  }

  /// The address of the page that shows this.
  static func address(ofKey key: String) -> String { "?key=" + PercentEncoding.encode(key) }
}
