import Core

/// A `ws` or `wss` URL.
package struct WebSocketURL: Sendable, Hashable, CustomStringConvertible {
  package let usesTLS: Bool
  /// A DNS name or an IP address, without brackets.
  package let host: String
  package let port: Int
  /// The path and query. It starts with a slash.
  package let target: String

  /// - Parameter target: The path and query. A missing leading slash is added.
  package init(usesTLS: Bool = false, host: String, port: Int? = nil, target: String = "/") {
    self.usesTLS = usesTLS
    self.host = host
    self.port = port ?? (usesTLS ? 443 : 80)
    self.target = target.first == "/" ? target : "/" + target
  }

  /// Parses a URL (RFC 6455, section 3). `http` and `https` are read as `ws` and `wss`.
  ///
  /// - Returns: Nil if the URL is invalid or contains `@` or a fragment.
  package init?(_ text: String) {
    guard !text.contains(where: { "#@".contains($0) }), let url = try? ServerURL(text),
      let scheme = url.scheme, ["ws", "wss", "http", "https"].contains(scheme)
    else { return nil }
    let usesTLS = scheme == "wss" || scheme == "https"
    self.init(usesTLS: usesTLS, host: url.host, port: url.port, target: url.target)
  }

  /// The value of the `Host` header. It omits the scheme's default port.
  package var authority: String {
    ServerURL.authority(host: host, port: port, defaultPort: usesTLS ? 443 : 80)
  }

  /// The URL without its query, which may hold a token.
  package var description: String {
    "\(usesTLS ? "wss" : "ws")://\(authority)\(target.prefix { $0 != "?" })"
  }
}
