import WebSocket

/// The DevTools Protocol endpoint of a local browser.
struct DevToolsAddress: Hashable, Sendable {
  static let host = "127.0.0.1"

  let port: Int
  /// The path of the browser target: `/devtools/browser/…`.
  let path: String

  /// Parses the URL that Chromium prints at startup: `ws://127.0.0.1:9222/devtools/browser/…`.
  init?(url text: some StringProtocol) {
    guard let url = WebSocketURL(String(text).filter { !$0.isWhitespace }),
      text.hasPrefix("ws://\(Self.host):"), url.target != "/"
    else { return nil }
    port = url.port
    path = url.target
  }

  /// Returns the WebSocket URL of a path on this browser.
  func url(path: String) -> WebSocketURL { WebSocketURL(host: Self.host, port: port, target: path) }

  /// Returns the path of a page target.
  static func path(ofPage id: String) -> String { "/devtools/page/\(id)" }
}
