import Core

/// Where a WebSocket server is: `ws://host:port/path?query` or `wss://…`.
package struct WebSocketURL: Sendable, Hashable, CustomStringConvertible {
  package let usesTLS: Bool
  /// A DNS name or an IP address, IPv6 without brackets.
  package let host: String
  package let port: Int
  /// Path and query, as they are sent; begins with a slash.
  package let target: String

  /// - Parameter target: path and query; a slash is put in front if there is none.
  package init(usesTLS: Bool = false, host: String, port: Int? = nil, target: String = "/") {
    self.usesTLS = usesTLS
    self.host = host
    self.port = port ?? (usesTLS ? 443 : 80)
    self.target = target.first == "/" ? target : "/" + target
  }

  /// Reads an address (RFC 6455, section 3); `http` and `https` mean `ws` and `wss`.
  ///
  /// - Returns: nil unless it is one, without user and fragment.
  package init?(_ text: String) {
    guard !text.contains(where: { "#@".contains($0) }), let url = try? ServerURL(text),
      let scheme = url.scheme, ["ws", "wss", "http", "https"].contains(scheme)
    else { return nil }
    let usesTLS = scheme == "wss" || scheme == "https"
    self.init(usesTLS: usesTLS, host: url.host, port: url.port, target: url.target)
  }

  /// Host and port as the `Host` field has them: without the port where it is the scheme's.
  package var authority: String {
    ServerURL.authority(host: host, port: port, defaultPort: usesTLS ? 443 : 80)
  }

  /// Without the query, which may hold a token.
  package var description: String {
    "\(usesTLS ? "wss" : "ws")://\(authority)\(target.prefix { $0 != "?" })"
  }
}
