import Core
import HTTPClient
import NIOCore

/// Streams an S3 object's content, and resumes with a range request if the connection breaks.
///
/// If the whole object is read and has a checksum, its last bytes are returned only if that
/// matches.
///
/// If a ``SlowReaderWatch`` has closed the response, the rest is read in short ranges. Each is
/// buffered, so that no response stays open at the reader's pace.
final class S3Content: ObjectContent {
  private let key: ObjectKey
  private let etag: ETag
  private let reader: S3Reader
  /// Nil between two ranges.
  private var stream: HTTPUpstreamResponse?
  private var watch: SlowReaderWatch?
  private var readsRanges = false
  /// The byte offsets that have not been returned yet.
  private var remaining: Range<Int>
  private let expectedCRC32: UInt32?
  private var crc32: UInt32 = 0
  private var resumes = 0
  /// The bytes received since the last resume.
  private var received = 0
  /// Receiving this many bytes resets the count of consecutive resumes.
  private static let minimumProgressBytes = 16 << 10
  /// The size of each range for a slow reader, in bytes.
  private static let rangeBytes = 1 << 20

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

  func watchForSlowReader() { watch = stream.map(SlowReaderWatch.init) }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    if watch?.beginRead() == false {
      watch = nil
      stream = nil
      readsRanges = true
    }
    if readsRanges { return try await nextRange() }
    defer { watch?.endRead(of: stream) }
    return try await nextChunk(before: remaining.upperBound)
  }

  private func nextRange() async throws(ObjectStoreError) -> ByteBuffer? {
    if remaining.isEmpty { return nil }
    let range = remaining.prefix(Self.rangeBytes)
    var bytes = ByteBufferAllocator().buffer(capacity: range.count)
    while var chunk = try await nextChunk(before: range.upperBound) { bytes.writeBuffer(&chunk) }
    stream.take()?.close()
    return bytes
  }

  /// Returns nil at the offset `end`.
  private func nextChunk(before end: Int) async throws(ObjectStoreError) -> ByteBuffer? {
    while remaining.lowerBound < end {
      guard let stream else {
        try await open(remaining.lowerBound..<end)
        continue
      }
      let chunk: ByteBuffer?
      do throws(HTTPUpstreamError) {
        chunk = try await stream.next()
      } catch {
        if error.kind == .cancelled { throw .cancelled }
        try closeBroken(after: error)
        continue
      }
      guard let chunk else {
        // The response ended normally, but before the end of the range.
        try closeBroken(after: nil)
        continue
      }
      if chunk.readableBytes == 0 { continue }
      guard chunk.readableBytes <= end - remaining.lowerBound else {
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

  func close() {
    watch?.stop()
    stream?.close()
  }

  deinit { watch?.stop() }

  private func closeBroken(after error: HTTPUpstreamError?) throws(ObjectStoreError) {
    stream.take()?.close()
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
  }

  private func open(_ bytes: Range<Int>) async throws(ObjectStoreError) {
    guard let next = try await reader.resume(key, bytes, of: etag).stream else {
      throw corrupt("S3 sent no body for the rest of a value")
    }
    stream = next
  }

  private func corrupt(_ message: String) -> ObjectStoreError {
    stream?.close()
    return ObjectStoreError(.corrupt, message)
  }
}
