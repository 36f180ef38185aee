import LLMProtocols

/// The pagination parameters of Anthropic's model list
/// (https://platform.claude.com/docs/en/api/models/list).
struct ModelsQuery: Equatable {
  var limit = 20
  /// The ID of the model after which the page starts.
  var after: String?
  /// The ID of the model before which the page ends.
  var before: String?

  /// Parses a query string without its `?`, ignoring unknown parameters.
  init(_ query: String?) throws(APIError) {
    for item in QueryItem.split(query) {
      let value = try QueryItem.decode(item.value)
      switch item.name {
      case "limit":
        guard let number = Int(value), (1...1000).contains(number) else {
          throw .invalidRequest("limit must be from 1 to 1000.", param: "limit")
        }
        limit = number
      case "after_id": after = value
      case "before_id": before = value
      default: break
      }
    }
  }
}
