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
    guard text.utf8.allSatisfy({ (0x21...0x7e).contains($0) && !"#@".utf8.contains($0) }),
      let separator = text.firstRange(of: "://")
    else { return nil }
    // The target is sent as written. `ServerURL` would re-encode a query such as `?a[]=1`.
    let target = text[separator.upperBound...].drop { $0 != "/" && $0 != "?" }
    guard let url = try? ServerURL(text[..<target.startIndex]), let scheme = url.scheme,
      ["ws", "wss", "http", "https"].contains(scheme)
    else { return nil }
    let usesTLS = scheme == "wss" || scheme == "https"
    self.init(usesTLS: usesTLS, host: url.host, port: url.port, target: String(target))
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
