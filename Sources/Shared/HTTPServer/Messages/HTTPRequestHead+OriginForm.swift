import Core
import NIOHTTP1

extension HTTPRequestHead {
  /// Converts an absolute-form target (`GET http://host/path`) to origin form.
  ///
  /// A server must accept this form, and its authority replaces `Host` (RFC 9112, section 3.2.2).
  ///
  /// - Returns: `nil` if the target is in none of the valid forms.
  func inOriginForm() -> HTTPRequestHead? {
    if method == .CONNECT || uri == "*" { return self }
    if uri.utf8.first == UInt8(ascii: "/") { return self }
    guard let rest = afterScheme else { return nil }
    let authority = rest.prefix { $0 != UInt8(ascii: "/") && $0 != UInt8(ascii: "?") }
    guard Self.isHost(authority), !rest.contains(UInt8(ascii: "#")) else { return nil }
    let path = String(Substring(rest[authority.endIndex...]))
    var head = self
    head.headers.replaceOrAdd(name: "host", value: String(Substring(authority)))
    if path.isEmpty, method == .OPTIONS {
      // This is how a proxy forwards `OPTIONS *` (section 3.2.4).
      head.uri = "*"
    } else {
      head.uri = path.utf8.first == UInt8(ascii: "/") ? path : "/\(path)"
    }
    return head
  }

  /// Whether `authority` is `host[:port]`. User info is not allowed (RFC 9110, section 4.2.4).
  private static func isHost(_ authority: Substring.UTF8View) -> Bool {
    var host = authority
    let bracket = authority.lastIndex(of: UInt8(ascii: "]"))
    let colon = authority.lastIndex(of: UInt8(ascii: ":"))
    if let colon, bracket ?? authority.startIndex <= colon {
      let port = authority[authority.index(after: colon)...]
      guard port.allSatisfy(\.isASCIIDigit) else { return false }
      host = authority[..<colon]
    }
    if host.first == UInt8(ascii: "[") {
      guard host.last == UInt8(ascii: "]") else { return false }
    } else if host.contains(UInt8(ascii: ":")) {
      return false
    }
    return !host.isEmpty && host.allSatisfy(HTTPRequestTraits.isHostByte)
  }

  private var afterScheme: Substring.UTF8View? {
    for scheme in ["http://", "https://"] {
      let start = uri.utf8.prefix(scheme.utf8.count)
      if start.count == scheme.utf8.count, Substring(start).lowercased() == scheme {
        return uri.utf8[start.endIndex...]
      }
    }
    return nil
  }
}
