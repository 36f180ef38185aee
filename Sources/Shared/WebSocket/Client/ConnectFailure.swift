import HTTPClient
import NIOCore
import NIOPosix
import NIOSSL

#if canImport(Darwin)
  import Darwin
#else
  import Glibc
#endif

/// Turns what the network stack throws into one line that a reader can act on.
enum ConnectFailure {
  static func describe(_ error: any Error, isOpening: Bool, address: String) -> WebSocketError {
    if let error = error as? WebSocketError { return error }
    if error is CancellationError {
      return WebSocketError(.cancelled, address: address, "cancelled while connecting")
    }
    if let error = error as? HTTPProxyError {
      return WebSocketError(
        error.kind == .timedOut ? .timedOut : .notConnected, address: address, "\(error)")
    }
    if case .connectTimeout(let limit) = error as? ChannelError {
      return WebSocketError(
        .timedOut, address: address, "no TCP connection within \(Duration(limit))")
    }
    return WebSocketError(
      isOpening ? .notConnected : .lost, address: address, sentence(for: error))
  }

  private static func sentence(for error: any Error) -> String {
    switch error {
    case let error as IOError: sentence(errno: error.errnoCode)
    case let error as NIOConnectionError: sentence(for: error)
    case is NIOSSLError, is BoringSSLError: "TLS: \(error)"
    default: "\(error)"
    }
  }

  private static func sentence(for error: NIOConnectionError) -> String {
    var sentences: [String] = []
    for failure in error.connectionErrors {
      let sentence = sentence(for: failure.error)
      if !sentences.contains(sentence) { sentences.append(sentence) }
    }
    guard sentences.isEmpty else { return sentences.joined(separator: ", ") }
    return "cannot resolve the name \(error.host)"
  }

  private static func sentence(errno code: CInt) -> String {
    String(cString: strerror(code))
  }
}
