import NIOHTTP1
import WebSocket

/// What clients of realtime sessions say by the names of subprotocols, since browsers let them set
/// no headers (https://platform.openai.com/docs/guides/realtime-websocket).
enum RealtimeSubprotocols {
  private static let keyPrefix = "openai-insecure-api-key."
  /// What is about the client's account, and not for the provider's.
  private static let accountPrefixes = [keyPrefix, "openai-organization.", "openai-project."]

  /// Those that go on to the provider.
  static func forwarded(_ offered: [String]) -> [String] {
    offered.filter { name in !accountPrefixes.contains { name.hasPrefix($0) } }
  }

  /// The fields that say who asks: a key among the subprotocols stands for all others.
  static func credentials(_ headers: HTTPHeaders) -> HTTPHeaders {
    guard
      let name = WebSocketOffer.subprotocols(headers).first(where: { $0.hasPrefix(keyPrefix) })
    else { return headers }
    var headers = headers
    for other in ["api-key", "x-api-key"] { headers.remove(name: other) }
    headers.replaceOrAdd(name: "Authorization", value: "Bearer \(name.dropFirst(keyPrefix.count))")
    return headers
  }
}
