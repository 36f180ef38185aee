import Core

/// One `name=value` item of a query string, still percent-encoded.
///
/// `URLComponents` is not used here: it repairs invalid escapes, which the gateway must reject, and
/// re-encodes items, which the gateway must forward unchanged.
package struct QueryItem {
  package let text: Substring

  package static func split(_ query: String?) -> [QueryItem] {
    (query ?? "").split(separator: "&").map(QueryItem.init)
  }

  package var name: Substring { text.prefix { $0 != "=" } }
  package var value: Substring { text[name.endIndex...].dropFirst() }

  /// Decodes a name or value, reading `+` as a space.
  package static func decode(_ text: Substring) throws(APIError) -> String {
    guard let decoded = PercentEncoding.decodeText(text.utf8, plusIsSpace: true) else {
      throw .invalidRequest("The query is not percent-encoded UTF-8.")
    }
    return decoded
  }
}
