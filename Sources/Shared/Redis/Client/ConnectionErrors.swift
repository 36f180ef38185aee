import Glibc
import NIOCore
import NIOPosix
import NIOSSL

/// Converts NIO, TLS and system errors to readable ``RedisError``s.
enum ConnectionErrors {
  static func describe(_ error: any Error, address: RedisAddress) -> RedisError {
    if let error = error as? RedisError { return error }
    let kind: RedisError.Kind = isTimeout(error) ? .timedOut : .notConnected
    return RedisError(kind, address: address.description, message(for: error), cause: nil)
  }

  static func closedDuringHandshake(address: String) -> RedisError {
    RedisError(
      .connectionClosed, address: address,
      "connected, but the server closed the connection before it replied "
        + "(too many clients, protected mode, or TLS on one side only?)")
  }

  private static func isTimeout(_ error: any Error) -> Bool {
    if case .connectTimeout = error as? ChannelError { true } else { false }
  }

  private static func message(for error: any Error) -> String {
    switch error {
    case let error as IOError: return message(errno: error.errnoCode)
    case let error as NIOConnectionError: return message(for: error)
    case is NIOSSLError, is BoringSSLError: return tlsMessage(for: "\(error)")
    case ChannelError.connectTimeout(let limit):
      return "no TCP connection within \(Duration(limit))"
    case is CancellationError: return "the attempt was cancelled"
    default: return "\(error)"
    }
  }

  /// Extracts the reason code, such as `CERTIFICATE_VERIFY_FAILED`, from a BoringSSL error.
  private static func tlsMessage(for text: String) -> String {
    guard let name = text.firstRange(of: "OPENSSL_internal:") else { return "TLS: \(text)" }
    let code = text[name.upperBound...].prefix { $0.isLetter || $0.isNumber || $0 == "_" }
    return code == "CERTIFICATE_VERIFY_FAILED"
      ? "TLS: the server's certificate is not signed by a known authority (\(code))"
      : "TLS: the handshake failed (\(code))"
  }

  private static func message(for error: NIOConnectionError) -> String {
    var messages: [String] = []
    for failure in error.connectionErrors {
      let message = message(for: failure.error)
      if !messages.contains(message) { messages.append(message) }
    }
    guard messages.isEmpty else { return messages.joined(separator: ", ") }
    return "cannot resolve the name \(error.host)"
  }

  private static func message(errno code: CInt) -> String {
    switch code {
    case ECONNREFUSED: "connection refused"
    case ECONNRESET: "connection reset by peer"
    case EPIPE: "connection closed by peer"
    case ETIMEDOUT: "no response from the host"
    case EHOSTUNREACH: "no route to the host"
    case ENETUNREACH: "network unreachable"
    case EADDRNOTAVAIL: "no local address or port left"
    case EMFILE, ENFILE: "too many open files"
    default: "system error \(code)"
    }
  }
}
