import Core
import HTTPClient
import NIOCore

/// Streams an S3 object's content, and resumes with a range request if the connection breaks.
///
/// If the whole object is read and has a checksum, its last bytes are returned only if that
/// matches.
final class S3Content: ObjectContent {
  private let key: ObjectKey
  private let etag: ETag
  private let reader: S3Reader
  private var stream: HTTPUpstreamResponse
  /// The byte offsets that have not been returned yet.
  private var remaining: Range<Int>
  private let expectedCRC32: UInt32?
  private var crc32: UInt32 = 0
  private var resumes = 0
  /// The bytes received since the last resume.
  private var received = 0
  /// Receiving this many bytes resets the count of consecutive resumes.
  private static let minimumProgressBytes = 16 << 10

  init(
    _ stream: HTTPUpstreamResponse, of key: ObjectKey, _ record: S3ObjectRecord, bytes: Range<Int>,
    from reader: S3Reader
  ) {
    self.stream = stream
    self.key = key
    etag = record.info.etag
    expectedCRC32 = bytes.count == record.info.size ? record.crc32 : nil
    remaining = bytes
    self.reader = reader
  }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    while !remaining.isEmpty {
      let chunk: ByteBuffer?
      do throws(HTTPUpstreamError) {
        chunk = try await stream.next()
      } catch {
        if error.kind == .cancelled { throw .cancelled }
        try await resume(after: error)
        continue
      }
      guard let chunk else {
        // The response ended normally, but before the end of the range.
        try await resume(after: nil)
        continue
      }
      if chunk.readableBytes == 0 { continue }
      guard chunk.readableBytes <= remaining.count else {
        throw corrupt("S3 sent more bytes than the value has")
      }
      remaining = (remaining.lowerBound + chunk.readableBytes)..<remaining.upperBound
      received += chunk.readableBytes
      ProgressTracker.current?.record()
      if let expectedCRC32 {
        crc32 = chunk.crc32(continuing: crc32)
        guard !remaining.isEmpty || crc32 == expectedCRC32 else {
          throw corrupt("the object \(key.text.debugDescription) does not match its checksum")
        }
      }
      return chunk
    }
    return nil
  }

  func close() { stream.close() }

  private func resume(after error: HTTPUpstreamError?) async throws(ObjectStoreError) {
    stream.close()
    // A connection that the pool reclaimed from a slow reader does not count as a failure.
    if error?.kind != .evicted {
      resumes = received >= Self.minimumProgressBytes ? 1 : resumes + 1
      received = 0
    }
    guard resumes <= reader.bucket.configuration.maximumResumes else {
      throw ObjectStoreError(
        .unavailable,
        "the connection to S3 broke \(resumes) times in a row in the middle of a value",
        cause: error)
    }
    guard let next = try await reader.resume(key, remaining, of: etag).stream else {
      throw corrupt("S3 sent no body for the rest of a value")
    }
    stream = next
  }

  private func corrupt(_ message: String) -> ObjectStoreError {
    stream.close()
    return ObjectStoreError(.corrupt, message)
  }
}
