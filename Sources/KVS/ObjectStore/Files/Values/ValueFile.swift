import Glibc
import NIOCore
import Synchronization

/// The open file of a value: a ``ValueHeader``, the content, and ``BlockChecksums``. It stays
/// readable even if the key is overwritten or deleted.
///
/// Other tools may overwrite the file in place, and the blocks of the new value would match the new
/// checksums. A reader therefore keeps the checksums from its first read, which it accepts only while
/// the file still has the header that was opened.
final class ValueFile: Sendable {
  let key: ObjectKey
  let info: ObjectInfo
  let reader: FileReader
  /// False for a file of format 1.
  let hasChecksums: Bool
  /// The file offset of the content.
  private let contentStart: Int
  /// The start of the file: the header, and the bytes that were read together with it.
  private let first: ByteBuffer
  /// The page of checksums that a reader has accepted last. A range in it takes one system call, not three.
  private let lastPage = Mutex<Checksums?>(nil)

  /// The checksums of consecutive blocks.
  struct Checksums: Sendable {
    /// Enough for 2 GiB of content, in bytes.
    fileprivate static let maximumLength = 256 << 10
    /// Checksums are read in multiples of this many bytes.
    fileprivate static let pageLength = 4096

    /// Where the bytes begin among all of the file's checksums.
    fileprivate let offset: Int
    fileprivate let bytes: ByteBuffer

    fileprivate func covers(_ start: Int, _ end: Int) -> Bool {
      offset <= start && end <= offset + bytes.readableBytes
    }
  }

  /// Verified content, and the checksums to pass to the next read.
  typealias Chunk = (bytes: ByteBuffer, checksums: Checksums?)

  /// The version and the header's checksum, which covers the ETag.
  private static let identityLength = 16

  private init(
    _ header: ValueHeader, reader: FileReader, hasChecksums: Bool, contentStart: Int,
    first: ByteBuffer
  ) {
    key = header.key
    info = header.info
    self.reader = reader
    self.hasChecksums = hasChecksums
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
  /// - Throws: `corrupt` if the file is not a complete value of this key, or `format`.
  static func open(
    _ key: ObjectKey, in root: Descriptor, access: FileReader.Access, blocking: Bool
  ) throws(ObjectStoreError) -> OpenResult {
    let result: Result<OpenResult, ObjectStoreError>
    do throws(FileError) {
      let reader = try FileReader(ValuePath(key).text, in: root, access: access, blocking: blocking)
      result = try open(key, reader, blocking: blocking)
    } catch {
      if error.code == EAGAIN, !blocking { return .wouldBlock }
      guard error.isMissing else { throw error.readError(of: key) }
      // The failed call has just looked these names up, so this does not wait for the disk.
      guard let obstacle = PathObstacle(at: ValuePath(key).text, isDirectory: false, in: root)
      else { return .missing }
      throw ObjectStoreError(
        .corrupt, "the file of key \(key.text.debugDescription) is corrupt: \(obstacle)")
    }
    return try result.get()
  }

  private static func open(
    _ key: ObjectKey, _ reader: FileReader, blocking: Bool
  ) throws(FileError) -> Result<OpenResult, ObjectStoreError> {
    // This reads any header, and small values in full.
    let limit = ValueHeader.maximumLength
    guard let first = try reader.read(at: 0, count: limit, blocking: blocking) else {
      return .success(.wouldBlock)
    }
    var rest = first
    let header: ValueHeader
    let hasChecksums: Bool
    switch ValueHeader.read(key, from: &rest) {
    case .corrupt: throw .corrupt
    case .newerFormat(let format): return .failure(.newerFormat("\(format)", of: key))
    // A nonblocking read may be short because only part of the header is cached.
    case .incomplete: if blocking { throw .corrupt } else { return .success(.wouldBlock) }
    case .header(let read): (header, hasChecksums) = (read, true)
    case .formatOne(let read): (header, hasChecksums) = (read, false)
    }
    let size = header.info.size
    let count = first.readableBytes
    let start = count - rest.readableBytes
    let overhead = start + (hasChecksums ? BlockChecksums.length(forContent: size) : 0)
    // If the read returned all of a small file, `fstat` is not needed.
    let fileSize =
      if count - overhead == size, count < limit { count } else {
        Int(try reader.status().st_size)
      }
    guard fileSize - overhead == size else { throw .corrupt }
    let file = ValueFile(
      header, reader: reader, hasChecksums: hasChecksums, contentStart: start, first: first)
    return .success(.value(file))
  }

  /// Reads and verifies the blocks that hold a range of the content, and returns that range.
  ///
  /// - Parameters:
  ///   - end: Where the caller's last range will end.
  ///   - known: What the caller's previous read has returned.
  /// - Returns: Nil if `blocking` is false and the read would block.
  /// - Throws: `corrupt`, or an I/O error.
  func read(
    _ range: Range<Int>, endingAt end: Int, known: Checksums?, blocking: Bool
  ) throws(ObjectStoreError) -> Chunk? {
    let size = BlockChecksums.blockSize
    let start = range.lowerBound / size * size
    let count = min(info.size, (range.upperBound + size - 1) / size * size) - start
    do throws(FileError) {
      guard let blocks = try read(at: contentStart + start, count: count, blocking: blocking),
        let bytes = blocks.getSlice(
          at: blocks.readerIndex + range.lowerBound - start, length: range.count)
      else { return nil }
      guard hasChecksums else { return try checkIdentity(blocking: blocking) ? (bytes, nil) : nil }
      let offset = BlockChecksums.length(forContent: start)
      let length = BlockChecksums.length(forContent: count)
      var checksums = known
      if checksums?.covers(offset, offset + length) != true {
        checksums = try readChecksums(
          from: offset, to: BlockChecksums.length(forContent: end), blocking: blocking)
      }
      guard let checksums else { return nil }
      let expected = checksums.bytes.getSlice(
        at: checksums.bytes.readerIndex + offset - checksums.offset, length: length)
      guard BlockChecksums.compute(blocks, at: start) == expected else { throw .corrupt }
      return (bytes, checksums)
    } catch {
      throw error.readError(of: key)
    }
  }

  /// Returns the pages between two offsets among the checksums, or as many as are allowed at once.
  private func readChecksums(
    from start: Int, to end: Int, blocking: Bool
  ) throws(FileError) -> Checksums? {
    if let page = lastPage.withLock({ $0 }), page.covers(start, end) { return page }
    let pageLength = Checksums.pageLength
    let offset = start / pageLength * pageLength
    let pagesEnd = min(
      (end + pageLength - 1) / pageLength * pageLength, BlockChecksums.length(forContent: info.size)
    )
    let count = min(pagesEnd - offset, Checksums.maximumLength)
    let position = contentStart + info.size + offset
    guard let bytes = try read(at: position, count: count, blocking: blocking) else { return nil }
    let checksums = Checksums(offset: offset, bytes: bytes)
    let wasReadWithHeader = position + count <= first.readableBytes
    if wasReadWithHeader { return checksums }
    guard try checkIdentity(blocking: blocking) else { return nil }
    if count <= pageLength { lastPage.withLock { $0 = checksums } }
    return checksums
  }

  /// Throws `corrupt` if the file has another header by now. Returns false if the read would block.
  private func checkIdentity(blocking: Bool) throws(FileError) -> Bool {
    guard let current = try readFile(at: 0, count: Self.identityLength, blocking: blocking) else {
      return false
    }
    guard current == first.getSlice(at: first.readerIndex, length: Self.identityLength) else {
      throw .corrupt
    }
    return true
  }

  /// Reads exactly `count` bytes at an offset in the file, or takes them from the first read.
  private func read(at offset: Int, count: Int, blocking: Bool) throws(FileError) -> ByteBuffer? {
    if let slice = first.getSlice(at: first.readerIndex + offset, length: count) { return slice }
    return try readFile(at: offset, count: count, blocking: blocking)
  }

  private func readFile(
    at offset: Int, count: Int, blocking: Bool
  ) throws(FileError) -> ByteBuffer? {
    let bytes = try reader.read(at: offset, count: count, blocking: blocking)
    if bytes?.readableBytes == count { return bytes }
    if blocking { throw .corrupt }
    return nil
  }
}
