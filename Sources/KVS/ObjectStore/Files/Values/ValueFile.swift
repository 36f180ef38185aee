import Glibc
import NIOCore

/// The open file of a value. It stays readable even if the key is overwritten or deleted.
struct ValueFile: Sendable {
  let header: ValueHeader
  /// The file offset of the content.
  let contentStart: Int
  /// The leading bytes of the content, which were read together with the header.
  let first: ByteBuffer
  let reader: FileReader

  enum OpenResult: Sendable {
    case missing
    case value(ValueFile)
    /// The data is not in the page cache.
    case wouldBlock
  }

  /// Opens a key's file and reads its header.
  ///
  /// - Parameter blocking: Whether the read may block. Opening the file can block regardless.
  /// - Throws: `corrupt` if the file is not a complete value of this key.
  static func open(
    _ key: ObjectKey, at path: ValuePath, in root: Descriptor, blocking: Bool
  ) throws(ObjectStoreError) -> OpenResult {
    do throws(FileError) {
      let descriptor = try Descriptor(in: root.rawValue, path.text, O_RDONLY)
      return try open(key, FileReader(descriptor), blocking: blocking)
    } catch {
      if error.isMissing { return .missing }
      throw error.readError(of: key)
    }
  }

  private static func open(
    _ key: ObjectKey, _ reader: FileReader, blocking: Bool
  ) throws(FileError) -> OpenResult {
    guard var buffer = try reader.read(at: 0, count: initialReadSize, blocking: blocking) else {
      return .wouldBlock
    }
    let count = buffer.readableBytes
    let header: ValueHeader
    switch ValueHeader.read(from: &buffer) {
    case .corrupt: throw .corrupt
    // A nonblocking read may be short because only part of the header is cached.
    case .incomplete: if blocking { throw .corrupt } else { return .wouldBlock }
    case .header(let whole): header = whole
    }
    let start = count - buffer.readableBytes
    let (fileSize, overflow) = start.addingReportingOverflow(header.size)
    // If the read returned all of a small file, `fstat` is not needed.
    let isComplete =
      fileSize == count && count < initialReadSize ? true : try reader.size() == fileSize
    guard isComplete, !overflow, header.key == key else { throw .corrupt }
    return .value(ValueFile(header: header, contentStart: start, first: buffer, reader: reader))
  }

  /// Large enough for any header, and for small values in full.
  private static let initialReadSize = 8 << 10

  /// Ranges up to this size are read at once, and the file is closed before the result is returned.
  static let smallSize = 64 << 10

  /// Reads a small range in full. Returns nil if `blocking` is false and the read would block.
  func read(_ range: Range<Int>, blocking: Bool) throws(ObjectStoreError) -> ByteBuffer? {
    if let slice = prefix(of: range), slice.readableBytes == range.count { return slice }
    var bytes = ByteBuffer()
    do throws(FileError) {
      while bytes.readableBytes < range.count {
        let offset = contentStart + range.lowerBound + bytes.readableBytes
        guard
          var next = try reader.read(
            at: offset, count: range.count - bytes.readableBytes, blocking: blocking)
        else { return nil }
        if next.readableBytes == 0 { throw .corrupt }
        bytes.writeBuffer(&next)
      }
    } catch {
      throw error.readError(of: header.key)
    }
    return bytes
  }

  /// Returns a stream of a large range.
  func content(_ range: Range<Int>) -> FileContent {
    reader.adviseSequentialAccess()
    let first = prefix(of: range) ?? ByteBuffer()
    let start = contentStart + range.lowerBound + first.readableBytes
    return FileContent(
      header.key, first: first, rest: start..<(contentStart + range.upperBound), reader: reader)
  }

  /// Returns the leading bytes of a range that have already been read.
  private func prefix(of range: Range<Int>) -> ByteBuffer? {
    let buffered = range.clamped(to: 0..<first.readableBytes)
    guard buffered.lowerBound == range.lowerBound else { return nil }
    return first.getSlice(at: first.readerIndex + buffered.lowerBound, length: buffered.count)
  }
}
