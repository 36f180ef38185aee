import Core
import NIOCore
import Synchronization

/// Writes a value to a temporary file. One chunk is written while the next is received.
///
/// The header is written last, because its content is known only at the end.
final class FileWrite: Sendable {
  /// The size of one write, in bytes.
  private static let chunkSize = 4 * BlockChecksums.blockSize
  /// Writeback is started each time this many bytes have been written.
  private static let syncSize = 8 << 20

  private struct State {
    var file: TemporaryFile?
    var chunk = ByteBuffer()
    var checksums = ByteBuffer()
    /// The number of content bytes written.
    var size = 0
  }

  private let files: BlockingFileStore
  private let headerLength: Int
  private let length: Int?
  private let state = Mutex(State())

  /// - Parameter length: The length of the content, if it is known.
  init(in files: BlockingFileStore, headerLength: Int, length: Int?) {
    self.files = files
    self.headerLength = headerLength
    self.length = length
  }

  /// Reads the whole request body and writes all chunks but the last, which ``finish(_:)`` writes.
  ///
  /// - Returns: The actual length of the content, in bytes.
  func fill(from source: consuming LengthCheckedSource) async throws(ObjectStoreError) -> Int {
    var chunk = ByteBufferAllocator().buffer(capacity: min(length ?? 0, Self.chunkSize))
    var size = 0
    var hasMore = try await source.fill(&chunk, upTo: Self.chunkSize)
    while hasMore {
      size += chunk.readableBytes
      swapChunk(&chunk)
      async let written = writeChunk()
      hasMore = try await source.fill(&chunk, upTo: Self.chunkSize)
      try await written.get()
    }
    size += chunk.readableBytes
    swapChunk(&chunk)
    return size
  }

  /// Adds bytes that the caller has received itself, in place of ``fill(from:)``. Blocks.
  func append(_ bytes: ByteBuffer) throws(ObjectStoreError) {
    var rest = bytes
    try state.withLock { (state) throws(ObjectStoreError) in
      while var slice = rest.readSlice(length: Self.chunkSize - state.chunk.readableBytes) {
        state.chunk.writeBuffer(&slice)
        _ = try flush(&state)
        state.chunk.clear()
      }
      state.chunk.writeBuffer(&rest)
    }
  }

  /// Writes the rest, syncs, and returns the file, ready to rename. Blocks.
  func finish(_ header: ValueHeader) throws(ObjectStoreError) -> TemporaryFile {
    try state.withLock { (state) throws(ObjectStoreError) in
      let file = try flush(&state)
      state.chunk = ByteBuffer()
      try files.makingRoom { () throws(ObjectStoreError) in
        try file.write(state.checksums, at: headerLength + state.size)
        try file.write(header.bytes, at: 0)
      }
      if files.isDurable { try file.sync() }
      return file
    }
  }

  /// Removes the temporary file.
  func discard() async {
    await FileThreadPool.writes.runEventually(timeout: files.timeout) { self.discardBlocking() }
  }

  func discardBlocking() { state.withLock { $0.file.take() }?.discard() }

  private func writeChunk() async -> Result<Void, ObjectStoreError> {
    do throws(ObjectStoreError) {
      try await FileThreadPool.writes.run(timeout: files.timeout) { () throws(ObjectStoreError) in
        _ = try self.state.withLock { (state) throws(ObjectStoreError) in try self.flush(&state) }
      }
      return .success(())
    } catch {
      return .failure(error)
    }
  }

  /// Takes a filled chunk, and hands back the emptied buffer of the previous one.
  private func swapChunk(_ chunk: inout ByteBuffer) {
    state.withLock { swap(&$0.chunk, &chunk) }
    chunk.clear()
  }

  /// Writes the current chunk. Blocks.
  private func flush(_ state: inout State) throws(ObjectStoreError) -> TemporaryFile {
    let offset = headerLength + state.size
    // A body of unknown length may never fit, so it must not evict more than three quarters.
    let needed = length.map { $0 - state.size } ?? state.size / 3
    let file = try files.makingRoom(for: needed) {
      () throws(ObjectStoreError) -> TemporaryFile in
      let file = if let file = state.file { file } else { try TemporaryFile(in: files.directory) }
      state.file = file
      try file.write(state.chunk, at: offset)
      return file
    }
    state.checksums.writeImmutableBuffer(BlockChecksums.compute(state.chunk, at: state.size))
    state.size += state.chunk.readableBytes
    if files.isDurable, state.size > 0, state.size.isMultiple(of: Self.syncSize) {
      file.beginSync(of: (state.size - Self.syncSize)..<state.size)
    }
    return file
  }
}
