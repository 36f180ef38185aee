import LLMProtocols
import NIOHTTP1

/// Recognizes API requests that would bypass the user's rate limit, because the gateway never sees
/// the LLM tokens that they use: asynchronous jobs, and requests for short-lived keys that let a
/// client call the provider directly. They get status 403 unless `--allow-uncounted` is set.
enum UncountedOperation {
  private static let prefixes = [
    "realtime/", "chatkit/sessions", "batch", "messages/batches", "fine_tuning/", "fine-tunes",
    "evals", "videos",
  ]

  /// - Parameter path: The path after `/v1/`.
  static func matches(_ method: HTTPMethod, path: Substring) -> Bool {
    guard ![.GET, .HEAD, .DELETE].contains(method) else { return false }
    let path = path.lowercased()
    // Runs of the Assistants API use a model that is configured at the provider.
    let isRun = path.hasPrefix("threads/") && path.contains("/runs")
    return !path.hasSuffix("/cancel") && (isRun || prefixes.contains { path.hasPrefix($0) })
  }

  static func error(param: String? = nil) -> APIError {
    .forbidden(
      "The gateway cannot count this request's usage, so it requires --allow-uncounted.",
      param: param)
  }
}
