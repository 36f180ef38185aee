package import NIOHTTP1

/// Keeps web pages from using a server through their visitor's browser, for requests without credentials.
///
/// A page can send a request to any address that its visitor can reach, and the browser then adds `Origin`.
/// After DNS rebinding, a page counts as the server's own and only `Host` shows that it is not.
package struct BrowserGuard: Sendable {
  private let origins: Set<String>
  private let checksHost: Bool

  /// - Parameters:
  ///   - address: Where the server listens. No browser reaches a Unix socket.
  ///   - allowsAnonymous: Whether the operator has opened the server to other machines, which use other names.
  ///   - origins: The allowed origins, such as `https://example.com`, or `*` for all.
  package init(listeningOn address: ListenAddress, allowsAnonymous: Bool, origins: [String]) {
    self.origins = Set(origins.map { $0.lowercased() })
    checksHost = address.isLoopback && address.port != nil && !allowsAnonymous
  }

  /// Whether pages of this origin may use the server.
  package func allows(origin: String) -> Bool {
    origins.contains("*") || origins.contains(origin.lowercased())
  }

  /// Why a request without credentials is forbidden, or `nil` if it is allowed.
  package func refusal(of headers: HTTPHeaders) -> String? {
    if let origin = headers.first(name: "origin"), !allows(origin: origin) {
      return "Cross-origin requests without credentials need their origin in --cors-origins."
    }
    if checksHost, let host = headers.first(name: "host"), !Self.isLoopback(host: host) {
      return "The Host header must be localhost or a loopback address. "
        + "Behind a reverse proxy, set --allow-anonymous."
    }
    return nil
  }

  /// Whether the value of a `Host` header names this machine, whatever DNS says.
  static func isLoopback(host: String) -> Bool {
    // Most requests take this path, which allocates nothing.
    var host = host
    if host.withUTF8(isUsualLoopback) { return true }
    host = host.lowercased()
    guard let address = ListenAddress(host) ?? ListenAddress(host + ":80") else { return false }
    return address.port != nil && address.isLoopback
  }

  /// Whether the bytes are `127.0.0.1:` or `localhost:`, and then a port.
  private static func isUsualLoopback(_ host: UnsafeBufferPointer<UInt8>) -> Bool {
    guard let colon = host.firstIndex(of: UInt8(ascii: ":")) else { return false }
    let name = host[..<colon]
    let port = host[(colon + 1)...]
    guard name.elementsEqual("127.0.0.1".utf8) || name.elementsEqual("localhost".utf8) else {
      return false
    }
    return UInt16(String(decoding: port, as: UTF8.self)) != nil
  }
}
