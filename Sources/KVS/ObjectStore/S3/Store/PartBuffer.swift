import Core
import Glibc
import NIOCore
import Synchronization

/// Holds one part of an upload, so that its request can be retried. One task uses it at a time.
///
/// It reserves ``PartMemory`` as its bytes arrive. If none is left, it moves to a temporary file, so
/// that a slow client holds up no other.
final class PartBuffer: Sendable {
  private struct State {
    var bytes = ByteBuffer()
    var reservedBytes = 0
    var file: Descriptor?
    var fileBytes = 0
  }

  /// How much is read without a reservation: at the start, and for each write to the file.
  private static let blockBytes = 64 << 10

  private let memory: PartMemory
  private let directory: String
  private let state = Mutex(State())

  /// - Parameter directory: Where to create the file, which has no name afterwards.
  init(_ memory: PartMemory, directory: String) {
    self.memory = memory
    self.directory = directory
  }

  deinit { close() }

  var count: Int { state.withLock { $0.fileBytes + $0.bytes.readableBytes } }

  var content: S3Body.Content {
    state.withLock { state in
      state.file.map { .file(FileReader($0, access: .nonblocking), count: state.fileBytes) }
        ?? .memory(state.bytes)
    }
  }

  /// Frees the bytes, even if a finished task still refers to the buffer.
  func close() { memory.release(state.withLock { exchange(&$0, with: State()) }.reservedBytes) }

  /// Reads from the client's request body until the buffer holds `size` bytes or the body ends.
  ///
  /// - Returns: Whether more bytes may follow.
  /// - Throws: The error of the source, or `busy` if there is neither memory nor a usable directory.
  func fill(upTo size: Int, from source: inout LengthCheckedSource) async throws(ObjectStoreError)
    -> Bool
  {
    var part = State()
    defer { state.withLock { $0 = part } }
    part.bytes.reserveCapacity(min(size, Self.blockBytes))
    var hasMore = try await source.fill(&part.bytes, upTo: min(size, Self.blockBytes))
    while hasMore, part.bytes.readableBytes < size {
      let target = min(size, 2 * part.bytes.readableBytes)
      guard memory.reserve(target - part.reservedBytes) else {
        return try await fillFile(of: &part, upTo: size, from: &source)
      }
      part.reservedBytes = target
      // Untouched pages are not resident, so this needs no reservation.
      part.bytes.reserveCapacity(size)
      hasMore = try await source.fill(&part.bytes, upTo: target)
    }
    return hasMore
  }

  private func fillFile(
    of part: inout State, upTo size: Int, from source: inout LengthCheckedSource
  ) async throws(ObjectStoreError) -> Bool {
    var hasMore = true
    while part.bytes.readableBytes > 0 {
      part.file = try await FileThreadPool.parts.run { [part] () throws(ObjectStoreError) in
        try self.append(part)
      }
      part.fileBytes += exchange(&part.bytes, with: ByteBuffer()).readableBytes
      memory.release(exchange(&part.reservedBytes, with: 0))
      guard hasMore else { break }
      hasMore = try await source.fill(
        &part.bytes, upTo: min(size - part.fileBytes, Self.blockBytes))
    }
    return hasMore
  }

  /// Writes the part's bytes to its file, which it creates if needed and returns. Blocks.
  private func append(_ part: State) throws(ObjectStoreError) -> Descriptor {
    do throws(FileError) {
      let file: Descriptor
      if let existing = part.file {
        file = existing
      } else {
        let path = "\(directory)/http-kvs-\(ETag.random().text)"
        file = try Descriptor(path, O_RDWR | O_CREAT | O_EXCL)
        unlink(path)
        file.closeLater(on: .deletions)
      }
      try file.write(part.bytes, at: part.fileBytes)
      return file
    } catch {
      throw ObjectStoreError(
        .busy, error.storeError("--part-memory is used up, and \(directory) takes no file").message)
    }
  }
}
