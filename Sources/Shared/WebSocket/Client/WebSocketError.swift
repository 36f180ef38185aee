import Core
import Glibc
import HTTPClient
import NIOCore
package import NIOHTTP1
import NIOPosix
import NIOSSL

/// Why a connection could not be opened, or why it ended.
package struct WebSocketError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The settings are invalid. Retrying does not help.
    case configuration
    /// DNS, TCP, the proxy or TLS failed.
    case notConnected
    /// The server responded with this HTTP status instead of upgrading.
    case refused(status: Int)
    /// A handshake, a ping or a write took too long.
    case timedOut
    /// The peer violated the protocol.
    case malformed
    /// A message exceeds the size limit.
    case tooLarge
    /// The peer closed the connection with an error code.
    case closed(code: UInt16)
    /// The connection ended without a close frame.
    case lost
    /// The connection was closed normally, or aborted by this side.
    case ended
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
    let location = address.isEmpty ? "WebSocket" : address
    return "\(location): \(message)" + (cause.map { ": \($0)" } ?? "")
  }

  /// Converts an error of the network stack into a one-line message.
  ///
  /// - Parameter kind: The kind to use unless the error is a timeout or a cancellation.
  init(_ error: any Error, kind: Kind, url: WebSocketURL) {
    let address = url.description
    switch error {
    case let error as WebSocketError: self = error
    case is CancellationError: self.init(.cancelled, address: address, "cancelled while connecting")
    case let error as HTTPProxyError:
      self.init(error.kind == .timedOut ? .timedOut : .notConnected, address: address, "\(error)")
    case ChannelError.connectTimeout(let limit):
      self.init(.timedOut, address: address, "no TCP connection within \(Duration(limit))")
    default: self.init(kind, address: address, Self.summary(of: error))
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
