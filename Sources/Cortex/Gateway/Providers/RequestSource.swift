import HTTPClient
import HTTPServer
import LLMProtocols
import NIOCore

/// The body of a client's request on its way to a provider, piece by piece.
///
/// Used in the task of the request.
final class RequestSource: HTTPUpstreamSource {
  private let exchange: HTTPExchange
  private let limit: Int
  /// Bytes so far.
  private(set) var count = 0

  init(_ exchange: HTTPExchange, limit: Int) {
    self.exchange = exchange
    self.limit = limit
  }

  /// - Throws: `APIError` (413) when there is more than allowed.
  func next() async throws -> ByteBuffer? {
    guard let bytes = try await exchange.nextBytes() else { return nil }
    count += bytes.readableBytes
    guard count <= limit else { throw APIError.bodyTooLarge(limit: limit) }
    return bytes
  }
}
