/// The reason why a proxy did not open a tunnel.
package struct HTTPProxyError: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    case refused(status: Int)
    /// The credentials are missing or wrong (407).
    case unauthorized
    /// The response is not valid HTTP, or is too large.
    case malformed
    /// The proxy closed the connection without a response.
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
      case .refused(let status): "responded with status \(status)"
      case .unauthorized:
        "requires valid credentials (407 Proxy Authentication Required)"
      case .malformed: "sent a response that is not valid HTTP"
      case .closed: "closed the connection"
      case .timedOut: "did not respond in time"
      }
    return "the proxy \(proxy) did not open a tunnel to \(target): it \(reason)"
  }
}
