import Glibc
import NIOCore

/// A value that is open: what is there stays readable, whatever happens to the key.
struct ValueFile: Sendable {
  let header: ValueHeader
  /// Where the content begins in the file.
  let contentStart: Int
  /// The first bytes of the content, as many as came with the header.
  let first: ByteBuffer
  let reader: FileReader

  enum OpenResult: Sendable {
    case missing
    case value(ValueFile)
    /// The disk would have to be waited for.
    case wouldBlock
  }

  /// Opens what a key has, and reads as much as is needed to know of it.
  ///
  /// - Parameter waiting: whether it may wait for the disk. Finding the file may in any case.
  /// - Throws: `corrupt` for a file that is not a whole value of this key.
  static func open(
    _ key: ObjectKey, at path: ValuePath, in root: Descriptor, blocking: Bool
  ) throws(ObjectStoreError) -> OpenResult {
    do throws(FileError) {
      let descriptor = try Descriptor(in: root.number, path.text, O_RDONLY)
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
    case .damaged: throw .damaged
    // Less than a header is in memory; or in the file.
    case .incomplete: if blocking { throw .damaged } else { return .wouldBlock }
    case .header(let whole): header = whole
    }
    let start = count - buffer.readableBytes
    let (fileSize, overflow) = start.addingReportingOverflow(header.size)
    // Who has all of a small value needs not ask for its length.
    let isComplete =
      fileSize == count && count < initialReadSize ? true : try reader.size() == fileSize
    guard isComplete, !overflow, header.key == key else { throw .damaged }
    return .value(ValueFile(header: header, contentStart: start, first: buffer, reader: reader))
  }

  /// The first read: any header, and small values whole.
  private static let initialReadSize = 8 << 10

  /// Parts up to this are read at once, and the file closed before anybody sees the answer.
  static let smallSize = 64 << 10

  /// The bytes of a part, if it is small; nil if it would have to be waited for.
  func read(_ part: Range<Int>, blocking: Bool) throws(ObjectStoreError) -> ByteBuffer? {
    if let slice = prefix(of: part), slice.readableBytes == part.count { return slice }
    var bytes = ByteBuffer()
    do throws(FileError) {
      while bytes.readableBytes < part.count {
        let offset = contentStart + part.lowerBound + bytes.readableBytes
        guard
          var next = try reader.read(
            at: offset, count: part.count - bytes.readableBytes, blocking: blocking)
        else { return nil }
        if next.readableBytes == 0 { throw .damaged }
        bytes.writeBuffer(&next)
      }
    } catch {
      throw error.readError(of: header.key)
    }
    return bytes
  }

  /// A part that is read bit by bit.
  func content(_ part: Range<Int>) -> FileContent {
    reader.adviseSequentialAccess()
    let first = prefix(of: part) ?? ByteBuffer()
    let start = contentStart + part.lowerBound + first.readableBytes
    return FileContent(
      header.key, first: first, rest: start..<(contentStart + part.upperBound), reader: reader)
  }

  /// What is known of the part already.
  private func prefix(of part: Range<Int>) -> ByteBuffer? {
    let known = part.clamped(to: 0..<first.readableBytes)
    guard known.lowerBound == part.lowerBound else { return nil }
    return first.getSlice(at: first.readerIndex + known.lowerBound, length: known.count)
  }
}
