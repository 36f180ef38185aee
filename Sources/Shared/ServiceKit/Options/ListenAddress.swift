import Core
import Glibc

/// The address that a server listens on. It is not a URL: the host may be empty and the port 0.
package enum ListenAddress: Hashable, Sendable, CustomStringConvertible {
  /// A TCP port; an empty host means all interfaces, port 0 any free port.
  case tcp(host: String, port: Int)
  /// A Unix socket file.
  case unix(path: String)
  /// A socket in Linux's abstract namespace, which has no file and disappears with its process.
  case abstract(name: String)

  /// A description of the accepted formats, for error messages.
  package static let syntax = "host:port, [::1]:port, :port, unix:/path or unix:@name"

  /// The size of `sun_path` without its NUL.
  private static let maximumPathBytes = 107

  /// Parses one of the formats in ``syntax``.
  package init?(_ text: String) {
    if text.hasPrefix("unix:") {
      let path = text.dropFirst("unix:".count)
      guard path.utf8.count <= Self.maximumPathBytes, !path.utf8.contains(0) else { return nil }
      if path.hasPrefix("@"), path.utf8.count > 1 {
        self = .abstract(name: String(path.dropFirst()))
      } else if path.hasPrefix("/"), path.utf8.count > 1 {
        self = .unix(path: String(path))
      } else {
        return nil
      }
      return
    }
    guard let colon = text.lastIndex(of: ":") else { return nil }
    let digits = text[text.index(after: colon)...]
    guard !digits.isEmpty, digits.utf8.allSatisfy(\.isASCIIDigit),
      let port = Int(digits), (0...65535).contains(port)
    else { return nil }
    var host = text[..<colon]
    if host.hasPrefix("["), host.hasSuffix("]") {
      host = host.dropFirst().dropLast()
      guard host.contains(":") else { return nil }
    } else if host.contains(where: { ":[]".contains($0) }) {
      return nil
    }
    guard !host.contains(where: \.isWhitespace), !host.contains("/") else { return nil }
    self = .tcp(host: String(host), port: port)
  }

  /// The address in a format that `init(_:)` accepts.
  package var description: String {
    switch self {
    case .tcp(let host, let port): host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    case .unix(let path): "unix:\(path)"
    case .abstract(let name): "unix:@\(name)"
    }
  }

  /// The TCP port; `nil` for Unix sockets.
  package var port: Int? { if case .tcp(_, let port) = self { port } else { nil } }

  /// Whether only this machine can connect.
  package var isLoopback: Bool {
    switch self {
    case .unix, .abstract: true
    case .tcp(let host, _): host == "localhost" || Self.isLoopback(host)
    }
  }

  /// Only IP literals count, because a name can resolve to anything.
  private static func isLoopback(_ host: String) -> Bool {
    var ipv4 = in_addr()
    if inet_pton(AF_INET, host, &ipv4) == 1 { return UInt32(bigEndian: ipv4.s_addr) >> 24 == 127 }
    var ipv6 = in6_addr()
    guard inet_pton(AF_INET6, host, &ipv6) == 1 else { return false }
    return withUnsafeBytes(of: ipv6) { $0.dropLast().allSatisfy { $0 == 0 } && $0.last == 1 }
  }
}
