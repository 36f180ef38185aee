import Core
import FoundationEssentials

/// An HTTP proxy that is asked for tunnels, and who it is asked as.
package struct HTTPProxy: Sendable, Hashable, CustomStringConvertible {
  /// A DNS name or an IP address, IPv6 without brackets.
  package let host: String
  package let port: Int
  /// The value of `Proxy-Authorization`; nil: nobody in particular asks. A secret.
  let authorization: String?

  /// Reads `http://[user:password@]host:port`. In user and password, what has a meaning in addresses
  /// is escaped: `%40` for `@`.
  ///
  /// - Returns: nil unless it is one. A proxy that is reached over TLS (`https://`) is none.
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

  /// As the scheme Basic wants them (RFC 7617, section 2).
  private static func credentials(_ user: Substring) -> [UInt8]? {
    let parts = user.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
    let decoded = parts.compactMap { PercentEncoding.decode(Array($0.utf8)) }
    guard decoded.count == parts.count, !decoded[0].isEmpty, !decoded[0].contains(0x3a),
      decoded.joined().allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
    else { return nil }
    return decoded[0] + [0x3a] + (decoded.count > 1 ? decoded[1] : [])
  }

  package var hasCredentials: Bool { authorization != nil }

  /// Without user and password.
  package var description: String { "http://\(ServerURL.authority(host: host, port: port))" }
}
