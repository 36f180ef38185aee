import Core
package import HTTPClient
import LLMProtocols
package import NIOCore

/// Reads provider responses into memory, and limits how many large ones are there at once.
///
/// Embeddings and images can be tens of megabytes each, and hundreds can arrive together.
package final class BufferedResponseReader: Sendable {
  /// Larger responses fail with status 502.
  package static let maximumBytes = 64 << 20
  /// Larger responses wait for a permit.
  private static let smallResponseBytes = 1 << 20

  private let permits: AsyncSemaphore

  /// - Parameter totalBytes: The memory for all large responses together.
  package init(totalBytes: Int) {
    permits = AsyncSemaphore(concurrency: max(1, totalBytes / Self.maximumBytes))
  }

  /// Reads the whole body and calls `process`. The permit is held until `process` returns.
  ///
  /// - Throws: `HTTPUpstreamError` if the body breaks off or times out, `APIError` if it is too
  ///   large, `CancellationError`, or the error of `process`.
  package func read<Result>(
    _ response: HTTPUpstreamResponse, _ process: (ByteBuffer) async throws -> Result
  ) async throws -> Result {
    var body = ByteBuffer()
    var hasPermit = false
    defer { if hasPermit { permits.release() } }
    while var chunk = try await response.next() {
      let length = body.readableBytes + chunk.readableBytes
      guard length <= Self.maximumBytes else {
        response.close()
        throw APIError.badGateway("The provider's response is too large.")
      }
      if length > Self.smallResponseBytes, !hasPermit {
        try await permits.acquire()
        hasPermit = true
      }
      if body.readableBytes == 0 { body = chunk } else { body.writeBuffer(&chunk) }
    }
    return try await process(body)
  }
}
