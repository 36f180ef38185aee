package import HTTPServer
package import LLMProtocols
import NIOCore
import NIOHTTP1

/// The client that receives an event stream. Its response must have begun.
package struct StreamClient {
  let exchange: HTTPExchange
  let endpoint: Endpoint
  let owner: String

  /// - Parameters:
  ///   - exchange: The client's request.
  ///   - endpoint: Decides the format of keep-alives and errors.
  ///   - owner: Identifies the user. Only the same owner can resume a stream.
  package init(_ exchange: HTTPExchange, endpoint: Endpoint, owner: String) {
    self.exchange = exchange
    self.endpoint = endpoint
    self.owner = owner
  }

  /// Every write to the stream must consist of whole events, so that no keep-alive lands inside one.
  package func startKeepAlive(every interval: Duration) {
    var bytes = ServerSentEventEncoder.comment("keep-alive")
    // Only an event resets Codex's idle timer. OpenAI's SDKs would pass it on to their caller.
    let isCodex = ["originator", "user-agent"].contains {
      exchange.request.headers.first(name: $0)?.lowercased().hasPrefix("codex") == true
    }
    if isCodex, endpoint == .responses {
      ServerSentEventEncoder.append(
        name: "keepalive", data: #"{"type":"keepalive"}"#.utf8, to: &bytes)
    }
    exchange.keepAlive(with: ByteBuffer(bytes: bytes), every: TimeAmount(interval))
  }

  /// Sends an error event, and returns the error.
  ///
  /// - Throws: The error, if it can still become the HTTP status.
  package func report(_ error: APIError) async throws -> APIError {
    if exchange.isResponseUnsent { throw error }
    var bytes: [UInt8] = []
    ServerSentEventEncoder.append(
      name: endpoint == .chat ? "" : "error",
      data: endpoint == .messages ? MessagesError(error).encoded() : error.error.encoded,
      to: &bytes)
    try await exchange.write(ByteBuffer(bytes: bytes))
    return error
  }
}
