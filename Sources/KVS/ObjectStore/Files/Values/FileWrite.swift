import NIOCore
import Synchronization

/// A value on its way to the disk, block by block: while one is written, the caller fills the next.
///
/// The first block begins with room for the header, which is known last.
final class FileWrite: Sendable {
  /// As much is written at a time.
  private static let blockSize = 256 << 10
  /// After as much the disk begins to work.
  private static let syncSize = 8 << 20

  private struct State {
    var file: TemporaryFile?
    var block = ByteBuffer()
    /// What was written.
    var size = 0
    var syncedSize = 0
  }

  private let directory: Descriptor
  private let state = Mutex(State())

  init(in directory: Descriptor) { self.directory = directory }

  /// Takes a block over, and gives the memory of the one before.
  private func swapBlock(_ block: inout ByteBuffer) {
    state.withLock { swap(&$0.block, &block) }
    block.clear()
  }

  /// Writes the block that was taken. Blocks.
  private func flush() throws(ObjectStoreError) {
    try state.withLock { (state) throws(ObjectStoreError) in _ = try flush(&state) }
  }

  /// Writes the last block and the header, and syncs. Blocks.
  ///
  /// - Returns: the whole file, which lacks only its place.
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

  /// What was written, if anything.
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

  /// Hands the body over to `write`, all but the last block written: one is on its way to the disk
  /// while the next one comes in.
  ///
  /// - Parameters:
  ///   - headerLength: the room in front of it.
  ///   - length: of the body, if it is known.
  /// - Returns: the number of its bytes.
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
