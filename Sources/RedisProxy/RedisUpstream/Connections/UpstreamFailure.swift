import NIOCore
import NIOSSL

import func Glibc.strerror

/// The outcome of opening a server connection.
package typealias UpstreamResult = Result<UpstreamConnection, UpstreamFailure>

/// Why the proxy could not open a connection to a Redis server.
package enum UpstreamFailure: Error, Hashable, Sendable {
  /// The server's error reply, starting with its code.
  case refused(String)
  /// A description for the log.
  case unreachable(String)

  package var reason: String {
    switch self {
    case .refused(let text), .unreachable(let text): text
    }
  }

  /// Whether the server has rejected the user or the password.
  package var rejectsPassword: Bool {
    guard case .refused(let error) = self else { return false }
    return error.hasPrefix("WRONGPASS") || error.hasPrefix("ERR AUTH")
  }

  /// Describes a network error without Swift type names.
  package static func describe(_ error: any Error) -> String {
    switch error {
    case let error as IOError: String(cString: strerror(error.errnoCode))
    case ChannelError.connectTimeout: "the connection timed out"
    case is NIOSSLError, is BoringSSLError: "TLS: \(error)"
    default: "\(error)"
    }
  }
}
