import NIOCore
import Synchronization

/// Writes a value to a temporary file. One block is written while the next is received.
///
/// The first block reserves space for the header, whose content is known only at the end.
final class FileWrite: Sendable {
  /// The size of one write, in bytes.
  private static let blockSize = 256 << 10
  /// Writeback is started each time this many bytes have been written.
  private static let syncSize = 8 << 20

  private struct State {
    var file: TemporaryFile?
    var block = ByteBuffer()
    /// The number of bytes written.
    var size = 0
    var syncedSize = 0
  }

  private let directory: Descriptor
  private let state = Mutex(State())

  init(in directory: Descriptor) { self.directory = directory }

  /// Takes a filled block, and hands back the emptied buffer of the previous one.
  private func swapBlock(_ block: inout ByteBuffer) {
    state.withLock { swap(&$0.block, &block) }
    block.clear()
  }

  /// Writes the current block. Blocks.
  private func flush() throws(ObjectStoreError) {
    try state.withLock { (state) throws(ObjectStoreError) in _ = try flush(&state) }
  }

  /// Writes the last block and the header, syncs, and returns the file, ready to rename. Blocks.
  func finish(_ header: ValueHeader) throws(ObjectStoreError) -> TemporaryFile {
    try state.withLock { (state) throws(ObjectStoreError) in
      let bytes = header.bytes
      let isFirst = state.size == 0
      if isFirst { state.block.setBuffer(bytes, at: state.block.readerIndex) }
      let file = try flush(&state)
      state.block = ByteBuffer()
      if !isFirst { try file.write(bytes, at: 0) }
      try file.sync()
      return file
    }
  }

  /// The temporary file, or nil before the first write.
  var file: TemporaryFile? { state.withLock { $0.file } }

  private func flush(_ state: inout State) throws(ObjectStoreError) -> TemporaryFile {
    let file: TemporaryFile
    if let existing = state.file {
      file = existing
    } else {
      file = try TemporaryFile(in: directory)
    }
    state.file = file
    try file.write(state.block, at: state.size)
    state.size += state.block.readableBytes
    if state.size - state.syncedSize >= Self.syncSize {
      file.beginSync(of: state.syncedSize..<state.size)
      state.syncedSize = state.size
    }
    return file
  }

  /// Reads the whole request body and writes all blocks but the last, which ``finish(_:)`` writes.
  ///
  /// - Parameters:
  ///   - headerLength: The number of bytes to reserve before the content.
  ///   - length: The length of the content, if it is known.
  /// - Returns: The actual length of the content, in bytes.
  func fill(
    from source: consuming LengthCheckedSource, headerLength: Int,
    length: Int?
  ) async throws(ObjectStoreError) -> Int {
    var block = ByteBuffer()
    block.reserveCapacity(headerLength + min(length ?? 0, Self.blockSize))
    block.writeRepeatingByte(0, count: headerLength)
    var size = -headerLength
    var hasMore = try await source.fill(&block, upTo: Self.blockSize)
    while hasMore {
      size += block.readableBytes
      swapBlock(&block)
      async let written = FileThreadPool.io.runForResult { () throws(ObjectStoreError) in
        try self.flush()
      }
      hasMore = try await source.fill(&block, upTo: Self.blockSize)
      try await written.get()
    }
    size += block.readableBytes
    swapBlock(&block)
    return size
  }
}
