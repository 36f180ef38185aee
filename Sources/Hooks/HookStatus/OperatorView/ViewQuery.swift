import Core

/// The query parameters of the status page: `key`, `filter`, `limit` and `window`.
struct ViewQuery: Sendable, Hashable {
  /// Selects exactly this `<namespace>/<key>`.
  var key: String?
  /// Selects keys that contain this text, ignoring case.
  var filter: String?
  var limit = defaultLimit
  /// The period that the charts show.
  var window = defaultWindow

  static let defaultWindow = Timeline.Window.hour
  static let defaultLimit = 100
  static let maximumLimit = 1000

  init() {}

  /// An invalid query. The message says what is allowed.
  struct ParseError: Error, Hashable {
    let message: String
  }

  /// - Parameter query: The form-encoded query string, without the `?`.
  init(parsing query: String?) throws(ParseError) {
    for field in (query ?? "").utf8.split(separator: UInt8(ascii: "&")) {
      let parts = field.split(
        separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
      guard let name = PercentEncoding.decodeText(parts[0], plusIsSpace: true),
        let value = PercentEncoding.decodeText(Array(parts.dropFirst().joined()), plusIsSpace: true)
      else { throw ParseError(message: "the query is not percent-encoded UTF-8") }
      // Browsers also submit empty form fields.
      if value.isEmpty { continue }
      switch name {
      case "key": key = value
      case "filter": filter = value
      case "limit":
        guard let number = Int(value), (1...Self.maximumLimit).contains(number) else {
          throw ParseError(message: "limit must be a whole number from 1 to \(Self.maximumLimit)")
        }
        limit = number
      case "window":
        guard let window = Timeline.Window(rawValue: value) else {
          throw ParseError(message: "window must be 5m, 1h or 24h")
        }
        self.window = window
      default:
        throw ParseError(message: "unknown parameter: use window, key, filter and limit")
      }
    }
  }

  /// Whether a key matches, ignoring `limit`.
  func matches(_ text: String) -> Bool {
    // Compare bytes as Redis and etcd do, without Unicode normalization.
    if let key, !text.utf8.elementsEqual(key.utf8) { return false }
    guard let filter else { return true }
    return text.lowercased().contains(filter.lowercased())
  }

  /// The relative URL of the page for this query.
  var address: String {
    let fields = [
      ("key", key), ("filter", filter), ("limit", limit == Self.defaultLimit ? nil : "\(limit)"),
      ("window", window == Self.defaultWindow ? nil : window.rawValue),
    ]
    let encoded = fields.compactMap { name, value in
      value.map { "\(name)=\(PercentEncoding.encode($0))" }
    }
    return "?" + encoded.joined(separator: "&")
  }

  /// The relative URL of the page for one key, or for all keys, with the same window.
  func address(ofKey key: String?) -> String {
    var query = ViewQuery()
    query.key = key
    query.window = window
    return query.address
  }
}
