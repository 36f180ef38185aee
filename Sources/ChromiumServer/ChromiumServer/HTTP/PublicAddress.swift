import Core
import NIOHTTP1

/// The address at which a client reaches this server, derived from its request headers.
struct PublicAddress: Hashable {
  var isSecure = false
  var authority: String
  /// The path prefix, without a trailing slash.
  var prefix = ""

  /// - Parameter trustsForwarded: Whether to trust `Forwarded` (RFC 7239) and `X-Forwarded-*`.
  ///   Clients can forge them unless a proxy overwrites them.
  init(_ headers: HTTPHeaders, trustsForwarded: Bool, fallback: String) {
    let hostHeader = headers.first(name: "host") ?? ""
    authority = Self.isAuthority(hostHeader) ? hostHeader : fallback
    guard trustsForwarded else { return }
    // The first value describes the client's original request.
    func first(_ name: String) -> String? {
      headers[canonicalForm: name].first.map { String($0) }
    }
    var scheme = first("x-forwarded-proto")
    var host = first("x-forwarded-host")
    for (name, value) in Self.pairs(headers.first(name: "forwarded") ?? "") {
      switch name {
      case "proto": scheme = value
      case "host": host = value
      default: break
      }
    }
    isSecure = ["https", "wss"].contains(scheme?.lowercased())
    if let host, Self.isAuthority(host) {
      authority = host
      if let port = first("x-forwarded-port").flatMap(UInt16.init), !Self.hasPort(host),
        port != (isSecure ? 443 : 80)
      {
        authority += ":\(port)"
      }
    }
    if let path = first("x-forwarded-prefix"), path.hasPrefix("/"),
      path.utf8.allSatisfy({ Self.isPathByte($0) })
    {
      prefix = String(path.reversed().drop { $0 == "/" }.reversed())
    }
  }

  /// Returns the public WebSocket URL of a path.
  func webSocket(_ path: String) -> String {
    "\(isSecure ? "wss" : "ws")://\(authority)\(prefix)\(path)"
  }

  /// Returns the parameters of the first hop in a `Forwarded` header.
  private static func pairs(_ forwarded: String) -> [(String, String)] {
    forwarded.prefix { $0 != "," }.split(separator: ";").compactMap { pair in
      let halves = pair.split(separator: "=", maxSplits: 1)
      guard halves.count == 2 else { return nil }
      let name = halves[0].filter { $0 != " " }.lowercased()
      return (name, halves[1].filter { $0 != "\"" && $0 != " " })
    }
  }

  /// Whether the text is safe to echo as a URL's host and port. It is not validated further.
  private static func isAuthority(_ text: String) -> Bool {
    (1...255).contains(text.utf8.count)
      && text.utf8.allSatisfy {
        isPathByte($0) && $0 != UInt8(ascii: "/") || "[]:".utf8.contains($0)
      }
  }

  private static func hasPort(_ authority: String) -> Bool {
    authority[(authority.lastIndex(of: "]") ?? authority.startIndex)...].contains(":")
  }

  private static func isPathByte(_ byte: UInt8) -> Bool { byte.isAlphanumeric(or: "-._~/") }
}
