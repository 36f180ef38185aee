import NIOCore

/// Streams a byte range of a value's file.
///
/// Data in the page cache is read on the calling thread, and other data on the thread pool.
/// Read-ahead is left to the kernel.
final class FileContent: ObjectContent {
  /// The maximum size of one read, in bytes.
  static let chunkSize = 256 << 10

  private let key: ObjectKey
  /// Nil if `first` holds the whole range.
  private let reader: FileReader?
  private var first: ByteBuffer
  /// The file offsets that remain to be read.
  private var rest: Range<Int>

  /// - Parameter first: The leading bytes of the range that have already been read.
  init(_ key: ObjectKey, first: ByteBuffer, rest: Range<Int> = 0..<0, reader: FileReader? = nil) {
    self.key = key
    self.first = first
    self.rest = rest
    self.reader = reader
  }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    if Task.isCancelled { throw .cancelled }
    if first.readableBytes > 0 {
      defer { first = ByteBuffer() }
      return first
    }
    guard let reader, !rest.isEmpty else { return nil }
    let offset = rest.lowerBound
    let count = min(rest.count, Self.chunkSize)
    var buffer = try Self.read(reader, of: key, at: offset, count: count, blocking: false)
    if buffer == nil {
      buffer = try await FileThreadPool.io.run { [key] () throws(ObjectStoreError) in
        try Self.read(reader, of: key, at: offset, count: count, blocking: true)
      }
    }
    guard let buffer, buffer.readableBytes > 0 else {
      throw FileError.corrupt.readError(of: key)
    }
    rest = (offset + buffer.readableBytes)..<rest.upperBound
    return buffer
  }

  private static func read(
    _ reader: FileReader, of key: ObjectKey, at offset: Int, count: Int, blocking: Bool
  ) throws(ObjectStoreError) -> ByteBuffer? {
    do throws(FileError) {
      return try reader.read(at: offset, count: count, blocking: blocking)
    } catch {
      throw error.readError(of: key)
    }
  }
}
