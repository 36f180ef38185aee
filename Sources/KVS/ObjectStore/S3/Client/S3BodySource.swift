import Core
import HTTPClient
import NIOCore

/// Hands a large ``S3Body`` to the attempts of a call in chunks. Each that none has sent before is progress.
final class S3BodySource: HTTPBodySource {
  private let body: S3Body
  private var offset = 0
  private var farthestOffset = 0

  /// Returns nil for a body that is sent in one piece.
  init?(_ body: S3Body) {
    guard case .stream = body.requestBody else { return nil }
    self.body = body
  }

  /// Until this is true, the server cannot have the whole request.
  var isExhausted: Bool { offset == body.count }

  func rewind() { offset = 0 }

  func next() async throws -> ByteBuffer? {
    if isExhausted { return nil }
    if offset > farthestOffset { ProgressTracker.current?.record() }
    farthestOffset = max(farthestOffset, offset)
    let chunk = try await body.content.chunk(at: offset)
    offset += chunk.readableBytes
    return chunk
  }
}
