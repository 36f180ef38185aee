import LLMProtocols
import NIOHTTP1

/// What a provider does for a client without this server seeing what it costs: work for later, and
/// keys that it gives out for a client's own sessions.
enum UncountedOperation {
  private static let prefixes = [
    "realtime/", "chatkit/sessions", "batches", "fine_tuning/", "evals", "videos",
  ]

  /// - Parameter path: without `/v1/`.
  static func matches(_ method: HTTPMethod, path: Substring) -> Bool {
    guard ![.GET, .HEAD, .DELETE].contains(method) else { return false }
    let path = path.lowercased()
    // Of assistants, which have their model at the provider.
    let isRun = path.hasPrefix("threads/") && path.contains("/runs")
    return !path.hasSuffix("/cancel") && (isRun || prefixes.contains { path.hasPrefix($0) })
  }

  static func error(param: String? = nil) -> APIError {
    .forbidden(
      "What this costs cannot be seen here, so it is not allowed: ask for --allow-uncounted.",
      param: param)
  }
}
