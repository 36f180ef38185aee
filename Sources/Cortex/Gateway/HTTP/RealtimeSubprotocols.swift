import NIOHTTP1
import WebSocket

/// Handles credentials sent as WebSocket subprotocols, which browsers use because they cannot set
/// headers (https://platform.openai.com/docs/guides/realtime-websocket).
enum RealtimeSubprotocols {
  private static let keyPrefix = "openai-insecure-api-key."
  /// These describe the client's account and must not reach the provider.
  private static let accountPrefixes = [keyPrefix, "openai-organization.", "openai-project."]

  /// Returns the subprotocols to offer to the provider.
  static func forwarded(_ offered: [String]) -> [String] {
    offered.filter { name in !accountPrefixes.contains { name.hasPrefix($0) } }
  }

  /// Returns the headers to authenticate with. A key in a subprotocol overrides all others.
  static func credentials(_ headers: HTTPHeaders) -> HTTPHeaders {
    guard
      let name = WebSocketUpgradeRequest.subprotocols(headers).first(where: {
        $0.hasPrefix(keyPrefix)
      })
    else { return headers }
    var headers = headers
    for other in ["api-key", "x-api-key"] { headers.remove(name: other) }
    headers.replaceOrAdd(name: "Authorization", value: "Bearer \(name.dropFirst(keyPrefix.count))")
    return headers
  }
}
