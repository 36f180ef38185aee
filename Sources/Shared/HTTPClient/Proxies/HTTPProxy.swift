import Core
import FoundationEssentials

/// The address and credentials of an HTTP proxy that supports `CONNECT`.
package struct HTTPProxy: Sendable, Hashable, CustomStringConvertible {
  /// A DNS name or an IP address, without brackets.
  package let host: String
  package let port: Int
  /// The value of `Proxy-Authorization`, if any. It is a secret.
  let authorization: String?

  /// Parses `http://[user:password@]host:port`, where user and password are percent-encoded.
  ///
  /// Returns `nil` for anything else, including `https://` proxies.
  package init?(_ text: String) {
    let scheme = "http://"
    guard text.prefix(scheme.count).lowercased() == scheme,
      text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
    else { return nil }
    var authority = text.dropFirst(scheme.count)
    if authority.last == "/" { authority = authority.dropLast() }
    var user: Substring?
    if let at = authority.lastIndex(of: "@") {
      user = authority[..<at]
      authority = authority[authority.index(after: at)...]
    }
    guard !authority.contains(where: { "/?#".contains($0) }),
      let url = try? ServerURL(authority), let port = url.port
    else { return nil }
    host = url.host
    self.port = port
    guard let user else {
      authorization = nil
      return
    }
    guard let credentials = Self.credentials(user) else { return nil }
    authorization = "Basic " + Data(credentials).base64EncodedString()
  }

  /// Returns `user:password` for Basic authentication (RFC 7617, section 2).
  private static func credentials(_ user: Substring) -> [UInt8]? {
    let parts = user.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
    let decoded = parts.compactMap { PercentEncoding.decode(Array($0.utf8)) }
    guard decoded.count == parts.count, !decoded[0].isEmpty, !decoded[0].contains(0x3a),
      decoded.joined().allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
    else { return nil }
    return decoded[0] + [0x3a] + (decoded.count > 1 ? decoded[1] : [])
  }

  package var hasCredentials: Bool { authorization != nil }

  /// The URL without credentials.
  package var description: String { "http://\(ServerURL.authority(host: host, port: port))" }
}
