import Glibc
import NIOCore

/// A temporary file with blocks of sorted directory entries. It has no name, so its space is freed
/// with the last reference to it, or when the process dies. All methods block.
struct EntryFile: Sendable {
  struct Block: Sendable {
    fileprivate let offset: Int
    fileprivate let length: Int
    /// The sort key of the block's first entry.
    let firstKey: [UInt8]
  }

  /// A kind is stored as its position in this array.
  private static let kinds: [FileName.Kind] = [
    .value, .directory, .continuation(low: true), .continuation(low: false),
  ]

  private let descriptor: Descriptor
  /// The number of entries in a block.
  private let blockLength: Int
  private(set) var blocks: [Block] = []

  init(in store: StoreDirectory, blockLength: Int) throws(ObjectStoreError) {
    self.blockLength = blockLength
    descriptor = try withStoreError("cannot create an index") { () throws(FileError) in
      let directory = try store.processDirectory()
      let name = ETag.random().text
      defer { unlinkat(directory.rawValue, name, 0) }
      return try Descriptor(in: directory.rawValue, name, O_RDWR | O_CREAT | O_EXCL)
    }
    descriptor.closeLater(on: .deletions)
  }

  /// Writes sorted entries as new blocks. Entries with the same sort key stay in one block.
  mutating func append(_ entries: ArraySlice<DirectoryEntry>) throws(ObjectStoreError) {
    var rest = entries
    while let first = rest.first {
      var end = min(rest.startIndex + blockLength, rest.endIndex)
      while end < rest.endIndex, rest[end].sortKey == rest[end - 1].sortKey { end += 1 }
      let bytes = Self.encode(rest[..<end])
      let offset = blocks.last.map { $0.offset + $0.length } ?? 0
      do throws(FileError) {
        try descriptor.write(bytes, at: offset)
      } catch {
        throw error.storeError("cannot write an index")
      }
      blocks.append(Block(offset: offset, length: bytes.readableBytes, firstKey: first.sortKey))
      rest = rest[end...]
    }
  }

  func entries(in block: Block) throws(ObjectStoreError) -> [DirectoryEntry] {
    try withStoreError("cannot read an index") { () throws(FileError) -> [DirectoryEntry] in
      let reader = FileReader(descriptor)
      guard var bytes = try reader.read(at: block.offset, count: block.length, blocking: true),
        bytes.readableBytes == block.length
      else { throw FileError.corrupt }
      var entries: [DirectoryEntry] = []
      while let lengths = bytes.readInteger(as: UInt32.self) {
        let kind = Int(lengths >> 30)
        guard let name = bytes.readString(length: Int(lengths >> 15 & 0x7fff)),
          let keyPrefix = bytes.readBytes(length: Int(lengths & 0x7fff))
        else { throw FileError.corrupt }
        entries.append(DirectoryEntry(name, Self.kinds[kind], keyPrefix))
      }
      return entries
    }
  }

  /// Each entry has 2 bits for its kind and 15 for each length, and then its name and key prefix.
  private static func encode(_ entries: ArraySlice<DirectoryEntry>) -> ByteBuffer {
    var bytes = ByteBuffer()
    for entry in entries {
      let kind: Int = kinds.firstIndex(of: entry.kind) ?? 0
      let nameLength: Int = entry.name.utf8.count
      bytes.writeInteger(UInt32(kind << 30 | nameLength << 15 | entry.keyPrefix.count))
      bytes.writeString(entry.name)
      bytes.writeBytes(entry.keyPrefix)
    }
    return bytes
  }
}
