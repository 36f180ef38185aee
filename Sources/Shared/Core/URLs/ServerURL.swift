import FoundationEssentials

/// The address of a server: `[scheme://][user[:password]@]host[:port][/path][?query][#fragment]`.
///
/// `URLComponents` parses the path, query and fragment (RFC 3986). The authority is checked more
/// strictly, with an error that names the invalid part: the host must be a DNS name or an IP
/// address, and the port from 1 to 65535. Callers check the scheme and reject unsupported parts.
package struct ServerURL: Sendable, Hashable {
  /// Why an address is invalid. The description follows a subject: "the address has no host".
  ///
  /// It never repeats the address, which may contain a password.
  package enum ParseError: String, Error, CustomStringConvertible {
    case empty = "is empty"
    case missingHost = "has no host"
    case invalidHost = "has a host that is neither a DNS name nor an IP address"
    case unbracketedIPv6 = "has more than one colon: write IPv6 addresses in brackets, as in [::1]"
    case invalidIPv6 = "has brackets that do not hold an IPv6 address, as in [::1]"
    case invalidPort = "has a port that is not a number from 1 to 65535"
    case invalidUserInfo = "has invalid percent-encoding in its user or password"
    case malformed = "is not a valid URL: percent-encode spaces and characters outside ASCII"

    package var description: String { rawValue }
  }

  /// The scheme in lower case, or nil for a plain `host:port`.
  package let scheme: String?
  /// The decoded user name. It is nil if the address has no `@`, and may be empty.
  package let user: String?
  /// The decoded password. It is nil if no colon follows the user name.
  package let password: String?
  /// A DNS name or an IP address, without brackets.
  package let host: String
  package let port: Int?
  /// The percent-encoded path. It is empty or starts with a slash.
  package let path: String
  /// The percent-encoded query, without the `?`.
  package let query: String?
  package let fragment: String?

  package init(_ text: some StringProtocol) throws(ParseError) {
    guard !text.isEmpty else { throw .empty }
    let text = String(text)
    let separator = text.firstRange(of: "://")
    scheme = separator.map { text[..<$0.lowerBound].lowercased() }
    let remainder = text[(separator?.upperBound ?? text.startIndex)...]
    let authority = remainder.prefix { !"/?#".contains($0) }

    // Passwords are often pasted with `@` or `[` unescaped, which URLComponents would not decode.
    let at = authority.lastIndex(of: "@")
    (user, password) = try Self.credentials(at.map { authority[..<$0] })
    let hostAndPort = authority[(at.map(authority.index(after:)) ?? authority.startIndex)...]
    (host, port) = try Self.hostAndPort(hostAndPort)

    let target = remainder[authority.endIndex...]
    guard target.utf8.allSatisfy({ (0x21...0x7e).contains($0) }),
      let components = URLComponents(string: "//host\(target)")
    else { throw .malformed }
    path = components.percentEncodedPath
    query = components.percentEncodedQuery
    fragment = components.percentEncodedFragment
  }

  /// The path and query as a request line carries them. It starts with a slash.
  package var target: String { (path.isEmpty ? "/" : path) + (query.map { "?\($0)" } ?? "") }

  /// Formats `host:port` with an IPv6 address in brackets. The port is omitted if it is the default.
  package static func authority(host: String, port: Int, defaultPort: Int? = nil) -> String {
    let name = host.contains(":") ? "[\(host)]" : host
    return port == defaultPort ? name : "\(name):\(port)"
  }

  private static func credentials(_ text: Substring?) throws(ParseError) -> (String?, String?) {
    guard let text else { return (nil, nil) }
    let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
    let decoded = parts.compactMap { PercentEncoding.decodeText($0.utf8) }
    guard decoded.count == parts.count else { throw .invalidUserInfo }
    return (decoded[0], decoded.dropFirst().first)
  }

  private static func hostAndPort(_ text: Substring) throws(ParseError) -> (String, Int?) {
    let isBracketed = text.first == "["
    let end =
      isBracketed ? text.firstIndex(of: "]").map(text.index(after:)) : text.firstIndex(of: ":")
    var host = text[..<(end ?? text.endIndex)]
    let suffix = text[host.endIndex...]
    if isBracketed {
      host = host.dropFirst().dropLast()
      let address = host.prefix { $0 != "%" }  // Without the zone of a link-local address.
      guard end != nil, IPAddress(address)?.isIPv4 == false, suffix.isEmpty || suffix.first == ":",
        host[address.endIndex...].dropFirst().allSatisfy(isHostCharacter)
      else { throw .invalidIPv6 }
    } else {
      guard !suffix.dropFirst().contains(":") else { throw .unbracketedIPv6 }
      guard !host.isEmpty else { throw .missingHost }
      guard host.count <= 253, host.allSatisfy(isHostCharacter) else { throw .invalidHost }
    }
    guard !suffix.isEmpty else { return (String(host), nil) }
    let digits = suffix.dropFirst()
    guard digits.first?.isNumber == true, let port = UInt16(digits), port > 0 else {
      throw .invalidPort
    }
    return (String(host), Int(port))
  }

  private static func isHostCharacter(_ character: Character) -> Bool {
    character.isASCII && (character.isLetter || character.isNumber || "-._".contains(character))
  }
}
