import LLMProtocols

/// Recognizes API requests that use no LLM tokens, and so are exempt from the user's rate limit.
enum FreeOperation {
  private static let paths: Set<String> = ["moderations", "responses/input_tokens"]

  /// - Parameters:
  ///   - path: The path after `/v1/`.
  ///   - model: `nil` if the request names none or its body is not parsed.
  static func matches(path: String, model: String?) -> Bool {
    if paths.contains(path) { return true }
    // Files and similar resources have no model. Generation is never free: single-model servers
    // accept it without a model, and some servers ignore the media type or the case of a path.
    let path = path.lowercased()
    return model == nil && Endpoint(path: path) == .other && !path.hasSuffix("completions")
      && path != "responses/compact"
  }
}
