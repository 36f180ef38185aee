/// What costs no tokens, and so none of a user's budget.
enum FreeOperation {
  private static let paths: Set<String> = ["moderations", "responses/input_tokens"]

  /// - Parameters:
  ///   - path: without `/v1/`.
  ///   - model: nil: the request names none, or nobody here can see it.
  static func matches(_ endpoint: Endpoint, path: String, model: String?) -> Bool {
    if paths.contains(path) { return true }
    // Files and the like have no model. Completions do not have to name one: servers that have a single
    // model take it, and some read JSON whatever its type says.
    return endpoint == .other && model == nil && !path.lowercased().hasSuffix("completions")
  }
}
