package import Core

/// The scheme, host and port of a server.
package struct HTTPOrigin: Sendable, Hashable, CustomStringConvertible {
  package let usesTLS: Bool
  /// A DNS name or an IP address, without brackets.
  package let host: String
  package let port: Int

  package init(usesTLS: Bool, host: String, port: Int? = nil) {
    self.usesTLS = usesTLS
    self.host = host
    self.port = port ?? (usesTLS ? 443 : 80)
  }

  /// Returns `nil` unless the scheme is `http` or `https`.
  package init?(_ url: ServerURL) {
    guard url.scheme == "http" || url.scheme == "https" else { return nil }
    self.init(usesTLS: url.scheme == "https", host: url.host, port: url.port)
  }

  /// Parses a base URL such as `https://host:port/path`.
  ///
  /// - Returns: The origin and the path without trailing slashes, or `nil` if the URL is invalid or
  ///   has user info, a query or a fragment.
  package static func parse(_ text: String) -> (origin: HTTPOrigin, path: String)? {
    guard !text.contains(where: { "?#@".contains($0) }), let url = try? ServerURL(text),
      let origin = HTTPOrigin(url)
    else { return nil }
    var path = url.path
    while path.last == "/" { path.removeLast() }
    return (origin, path)
  }

  /// The value of the `Host` header. It omits the scheme's default port.
  package var authority: String {
    ServerURL.authority(host: host, port: port, defaultPort: usesTLS ? 443 : 80)
  }

  package var description: String { "\(usesTLS ? "https" : "http")://\(authority)" }
}
