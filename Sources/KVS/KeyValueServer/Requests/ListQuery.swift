import Core
import ObjectStore

/// Parses the query string of a listing.
enum ListQuery {
  private static let names = ["prefix", "limit", "after", "delimiter"]

  /// Parses form-encoded `name=value` pairs, in which a plus stands for a space.
  static func request(_ query: String) throws(ErrorResponse) -> ListRequest {
    var request = ListRequest()
    var seen: Set<String> = []
    for pair in query.utf8.split(separator: UInt8(ascii: "&")) {
      let parts = pair.split(
        separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
      let name = try text(Substring(parts[0]), of: "the query")
      // Error messages echo only these known names, never arbitrary input.
      guard names.contains(name) else {
        throw .badRequest("unknown parameter; allowed are prefix, limit, after and delimiter")
      }
      let value = try parts.count > 1 ? text(Substring(parts[1]), of: name) : ""
      guard seen.insert(name).inserted else {
        throw .badRequest("the parameter \(name) appears more than once")
      }
      switch name {
      case "prefix": request.prefix = try bounded(value, of: name)
      case "after": request.after = try bounded(value, of: name)
      case "limit":
        guard let limit = Int(value), (1...ListRequest.maximumLimit).contains(limit) else {
          throw .badRequest("limit must be a number from 1 to \(ListRequest.maximumLimit)")
        }
        request.limit = limit
      default:
        guard !value.isEmpty else { throw .badRequest("delimiter must not be empty") }
        request.delimiter = try bounded(value, of: name)
      }
    }
    return request
  }

  private static func text(_ encoded: Substring, of name: String) throws(ErrorResponse) -> String {
    guard let bytes = PercentEncoding.decode(encoded.utf8, plusIsSpace: true) else {
      throw .badRequest("\(name) has a % that is not followed by two hexadecimal digits")
    }
    guard let text = String(validating: bytes, as: UTF8.self),
      !encoded.unicodeScalars.contains("\u{FFFD}")
    else {
      throw .badRequest("\(name) is not UTF-8")
    }
    return text
  }

  private static func bounded(_ value: String, of name: String) throws(ErrorResponse) -> String {
    guard value.utf8.count <= ObjectKey.maximumLength, !value.utf8.contains(0) else {
      throw .badRequest(
        "\(name) must be valid in a key: at most \(ObjectKey.maximumLength) bytes, without NUL")
    }
    return value
  }
}
