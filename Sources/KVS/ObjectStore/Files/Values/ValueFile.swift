import Glibc
import NIOCore

/// The open file of a value: a ``ValueHeader``, the content, and ``BlockChecksums``. It stays
/// readable even if the key is overwritten or deleted.
final class ValueFile: Sendable {
  let key: ObjectKey
  let info: ObjectInfo
  let reader: FileReader
  /// The file offset of the content.
  private let contentStart: Int
  /// The bytes that follow the header and were read together with it.
  private let first: ByteBuffer

  private init(
    key: ObjectKey, info: ObjectInfo, reader: FileReader, contentStart: Int, first: ByteBuffer
  ) {
    self.key = key
    self.info = info
    self.reader = reader
    self.contentStart = contentStart
    self.first = first
  }

  enum OpenResult: Sendable {
    case missing
    case value(ValueFile)
    /// The data is not in the page cache.
    case wouldBlock
  }

  /// Opens a key's file and reads its header.
  ///
  /// - Parameter blocking: Whether the call may wait for the disk.
  /// - Throws: `corrupt` if the file is not a complete value of this key.
  static func open(
    _ key: ObjectKey, in root: Descriptor, access: FileReader.Access, blocking: Bool
  ) throws(ObjectStoreError) -> OpenResult {
    do throws(FileError) {
      let reader = try FileReader(ValuePath(key).text, in: root, access: access, blocking: blocking)
      return try open(key, reader, blocking: blocking)
    } catch {
      if error.code == EAGAIN, !blocking { return .wouldBlock }
      if error.isMissing { return .missing }
      throw error.readError(of: key)
    }
  }

  private static func open(
    _ key: ObjectKey, _ reader: FileReader, blocking: Bool
  ) throws(FileError) -> OpenResult {
    // This reads any header, and small values in full.
    let limit = ValueHeader.maximumLength
    guard var buffer = try reader.read(at: 0, count: limit, blocking: blocking) else {
      return .wouldBlock
    }
    let count = buffer.readableBytes
    let info: ObjectInfo
    switch ValueHeader.read(key, from: &buffer) {
    case .corrupt: throw .corrupt
    // A nonblocking read may be short because only part of the header is cached.
    case .incomplete: if blocking { throw .corrupt } else { return .wouldBlock }
    case .header(let header): info = header.info
    }
    let start = count - buffer.readableBytes
    let overhead = start + BlockChecksums.length(forContent: info.size)
    // If the read returned all of a small file, `fstat` is not needed.
    let fileSize =
      if count - overhead == info.size, count < limit { count } else {
        Int(try reader.status().st_size)
      }
    guard fileSize - overhead == info.size else { throw .corrupt }
    return .value(
      ValueFile(key: key, info: info, reader: reader, contentStart: start, first: buffer))
  }

  /// Reads and verifies the blocks that hold a range of the content, and returns that range.
  ///
  /// - Returns: Nil if `blocking` is false and the read would block.
  /// - Throws: `corrupt`, or an I/O error.
  func read(_ range: Range<Int>, blocking: Bool) throws(ObjectStoreError) -> ByteBuffer? {
    let size = BlockChecksums.blockSize
    let start = range.lowerBound / size * size
    let count = min(info.size, (range.upperBound + size - 1) / size * size) - start
    do throws(FileError) {
      guard let blocks = try read(at: start, count: count, blocking: blocking),
        let checksums = try read(
          at: info.size + BlockChecksums.length(forContent: start),
          count: BlockChecksums.length(forContent: count), blocking: blocking)
      else { return nil }
      guard BlockChecksums.compute(blocks, at: start) == checksums else { throw .corrupt }
      return blocks.getSlice(at: blocks.readerIndex + range.lowerBound - start, length: range.count)
    } catch {
      throw error.readError(of: key)
    }
  }

  /// Reads exactly `count` bytes at an offset from the end of the header.
  private func read(at offset: Int, count: Int, blocking: Bool) throws(FileError) -> ByteBuffer? {
    if let slice = first.getSlice(at: first.readerIndex + offset, length: count) { return slice }
    let bytes = try reader.read(at: contentStart + offset, count: count, blocking: blocking)
    if bytes?.readableBytes == count { return bytes }
    if blocking { throw .corrupt }
    return nil
  }
}
