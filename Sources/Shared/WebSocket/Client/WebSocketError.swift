import Core
import Glibc
import HTTPClient
import NIOCore
package import NIOHTTP1
import NIOPosix
import NIOSSL

/// Why a connection could not be opened.
package struct WebSocketError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The settings are invalid. Retrying does not help.
    case configuration
    /// DNS, TCP, the proxy or TLS failed.
    case notConnected
    /// The server responded with this HTTP status instead of upgrading.
    case refused(status: Int)
    /// Connecting or the handshake took too long.
    case timedOut
    /// The server's response is not a valid handshake.
    case malformed
    case cancelled
  }

  /// An HTTP response that refused the upgrade.
  package struct ErrorResponse: Sendable {
    package let status: Int
    package let headers: HTTPHeaders
    /// The start of the body.
    package let body: String
  }

  package let kind: Kind
  /// The URL without its query.
  package let address: String
  package let message: String
  package let response: ErrorResponse?
  package let cause: (any Error)?

  package init(
    _ kind: Kind, address: String, _ message: String, response: ErrorResponse? = nil,
    cause: (any Error)? = nil
  ) {
    self.kind = kind
    self.address = address
    self.message = message
    self.response = response
    self.cause = cause
  }

  /// Creates the error for a refused upgrade.
  init(_ response: ErrorResponse, address: String) {
    let text = response.body.prefix(200).collapsingWhitespace
    self.init(
      .refused(status: response.status), address: address,
      "responded with status \(response.status)\(text.isEmpty ? "" : ": \(text)")",
      response: response)
  }

  package var description: String {
    "\(address): \(message)" + (cause.map { ": \($0)" } ?? "")
  }

  /// Converts an error of the network stack into a one-line message.
  init(_ error: any Error, url: WebSocketURL) {
    let address = url.description
    switch error {
    case let error as WebSocketError: self = error
    case is CancellationError: self.init(.cancelled, address: address, "cancelled while connecting")
    case let error as HTTPProxyError:
      self.init(error.kind == .timedOut ? .timedOut : .notConnected, address: address, "\(error)")
    case ChannelError.connectTimeout(let limit):
      self.init(.timedOut, address: address, "no TCP connection within \(Duration(limit))")
    default: self.init(.notConnected, address: address, Self.summary(of: error))
    }
  }

  private static func summary(of error: any Error) -> String {
    switch error {
    case let error as IOError: String(cString: strerror(error.errnoCode))
    case let error as NIOConnectionError where error.connectionErrors.isEmpty:
      "cannot resolve the name \(error.host)"
    case let error as NIOConnectionError:
      Set(error.connectionErrors.map { summary(of: $0.error) }).sorted().joined(separator: ", ")
    case is NIOSSLError, is BoringSSLError: "TLS: \(error)"
    default: "\(error)"
    }
  }
}
