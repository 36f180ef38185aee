/// Recognizes API requests that use no LLM tokens, and so are exempt from the user's rate limit.
enum FreeOperation {
  private static let paths: Set<String> = ["moderations", "responses/input_tokens"]

  /// - Parameters:
  ///   - path: The path after `/v1/`.
  ///   - model: `nil` if the request names none or its body is not parsed.
  static func matches(_ endpoint: Endpoint, path: String, model: String?) -> Bool {
    if paths.contains(path) { return true }
    // Files and similar resources have no model. Completions are never free: single-model servers
    // accept them without a model, and some servers parse JSON whatever its media type.
    return endpoint == .other && model == nil && !path.lowercased().hasSuffix("completions")
  }
}
