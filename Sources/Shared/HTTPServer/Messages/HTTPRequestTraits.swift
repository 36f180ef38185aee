import Core
import NIOHTTP1

/// The connection-level properties of a request head, collected in one pass over its headers.
struct HTTPRequestTraits {
  /// Whether the client waits for `100 Continue` before it sends the body.
  private(set) var expectsContinue = false
  /// Whether the client requests another protocol. The bytes that follow are not parsed.
  private(set) var isUpgrade: Bool
  /// Whether the host and framing are unambiguous, which prevents request smuggling (RFC 9112,
  /// sections 3.2, 6.1 and 6.3). The parser has already checked the syntax.
  private(set) var isValid = true

  init(_ head: HTTPRequestHead, requiresHost: Bool) {
    isUpgrade = head.method == .CONNECT
    var hosts = 0
    var codings = 0
    for (name, value) in head.headers {
      switch name.utf8.count {
      case 4 where name.lowercased() == "host":
        hosts += 1
        if !value.utf8.allSatisfy(Self.isHostByte) { isValid = false }
      case 6 where name.lowercased() == "expect":
        expectsContinue = head.version == .http1_1 && value.lowercased() == "100-continue"
      case 7 where name.lowercased() == "upgrade": isUpgrade = true
      case 17 where name.lowercased() == "transfer-encoding":
        codings += 1
        // Only `chunked` is supported, and HTTP/1.0 proxies know no transfer coding.
        if head.version != .http1_1 || value.lowercased() != "chunked" { isValid = false }
        if head.headers.contains(name: "content-length") { isValid = false }
      default: break
      }
    }
    if hosts > 1 || (hosts == 0 && requiresHost && head.version == .http1_1) || codings > 1 {
      isValid = false
    }
  }

  /// Whether a byte may occur in `host:port` (RFC 3986, section 3.2). This excludes `@` and the
  /// delimiters that end an authority.
  static func isHostByte(_ byte: UInt8) -> Bool {
    byte.isAlphanumeric(or: ".-:[]_~%!$&'()*+,;=")
  }
}
