/// Why a proxy has opened no tunnel.
package struct HTTPProxyError: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// It answered with this status.
    case refused(status: Int)
    /// It wants credentials, or others (407).
    case unauthorized
    /// What it answered is no HTTP, or too much of it.
    case malformed
    /// It ended the connection before its answer.
    case closed
    case timedOut
  }

  package let kind: Kind
  /// The proxy's address, without credentials.
  package let proxy: String
  /// `host:port` of the server.
  package let target: String

  package var description: String {
    let reason =
      switch kind {
      case .refused(let status): "answered with status \(status)"
      case .unauthorized:
        "wants a user and a password, or others than it got (407 Proxy Authentication Required)"
      case .malformed: "answered with something that is no HTTP"
      case .closed: "ended the connection"
      case .timedOut: "did not answer in time"
      }
    return "the proxy \(proxy) was asked for a tunnel to \(target), and \(reason)"
  }
}
