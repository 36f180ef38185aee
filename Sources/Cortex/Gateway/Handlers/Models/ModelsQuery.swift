import Core
import LLMProtocols

/// Which page of the list of models a client of Anthropic's API wants
/// (https://platform.claude.com/docs/en/api/models/list).
struct ModelsQuery: Equatable {
  var limit = 20
  /// The page begins behind this model …
  var after: String?
  /// … or ends in front of this one.
  var before: String?

  init() {}

  /// - Parameter query: without its mark; what else it says is passed over.
  /// - Throws: 400.
  init(_ query: String?) throws(APIError) {
    for item in (query ?? "").split(separator: "&") {
      let parts = item.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      let value = parts.count == 2 ? parts[1] : ""
      guard let text = PercentEncoding.decodeText(value.utf8, plusIsSpace: true) else {
        throw .invalidRequest("The query is not percent-encoded UTF-8.")
      }
      switch parts[0] {
      case "limit":
        guard let number = Int(text), (1...1000).contains(number) else {
          throw .invalidRequest("limit must be from 1 to 1000.", param: "limit")
        }
        limit = number
      case "after_id": after = text
      case "before_id": before = text
      default: break
      }
    }
  }
}
