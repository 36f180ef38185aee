import NIOCore

/// Streams a byte range of a value's file.
///
/// Data in the page cache is read on the calling thread, and other data on the thread pool.
/// Read-ahead is left to the kernel. `sendfile` is not used, because it sends pages that can still
/// change after their checksum has been verified.
final class FileContent: ObjectContent {
  /// The maximum size of one read, in bytes.
  static let chunkSize = 4 * BlockChecksums.blockSize

  /// Nil after the last read, so that a slow client does not keep a small file open.
  private var file: ValueFile?
  private var remaining: Range<Int>
  private var checksums: ValueFile.Checksums?
  private let timeout: Duration

  init(_ file: ValueFile, _ range: Range<Int>, timeout: Duration) {
    self.timeout = timeout
    self.file = range.isEmpty ? nil : file
    remaining = range
    if range.count > Self.chunkSize { file.reader.adviseSequentialAccess() }
  }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    if Task.isCancelled { throw .cancelled }
    guard let file else { return nil }
    let chunk = remaining.prefix(Self.chunkSize - remaining.lowerBound % BlockChecksums.blockSize)
    remaining = chunk.upperBound..<remaining.upperBound
    if remaining.isEmpty { self.file = nil }
    let end = remaining.upperBound
    var result = try file.read(chunk, endingAt: end, known: checksums, blocking: false)
    if result == nil {
      result = try await FileThreadPool.reads.run(timeout: timeout) {
        [checksums] () throws(ObjectStoreError) in
        try file.read(chunk, endingAt: end, known: checksums, blocking: true)
      }
    }
    checksums = result?.checksums
    return result?.bytes
  }
}

extension ReadResult {
  /// Applies a request to a value's file, which is nil if the key is missing.
  ///
  /// - Parameter timeout: How long each read of the content waits for the disk.
  init(of file: ValueFile?, _ request: ReadRequest, timeout: Duration) {
    let result = request.evaluate(against: file?.info)
    if let file, case .content(let info, let part) = result {
      self = .content(info, part, FileContent(file, part.range(of: info), timeout: timeout))
    } else {
      self.init(withoutContent: result)
    }
  }
}
