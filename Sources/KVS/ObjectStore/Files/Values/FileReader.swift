import CLinux
import Core
import Glibc
import NIOCore
import NIOPosix
import Synchronization

/// Reads an open file.
final class FileReader: Sendable {
  /// What an event loop may do with a file.
  enum Access: Sendable {
    /// Every call is allowed, because the file is in memory.
    case direct
    /// Only calls are allowed that fail if they would have to wait for the disk.
    case nonblocking
    /// No call is allowed, as on NFS.
    case blocking
  }

  /// The large buffer that an event loop has used last. Once its reader has released it, it is used
  /// again, while the processor still has it cached.
  nonisolated(unsafe) private static let lastBuffer = ThreadSpecificVariable<BufferBox>()

  private final class BufferBox { var buffer = ByteBuffer() }

  let access: Access
  private let descriptor: Descriptor
  /// Only a file that is read at once and closed is never asked for its status.
  private let staysOpen = Atomic(false)

  init(_ descriptor: Descriptor, access: Access = .blocking) {
    self.descriptor = descriptor
    self.access = access
  }

  /// Opens a file. If `blocking` is false and that might block, it throws `EAGAIN`.
  convenience init(_ path: String, in root: Descriptor, access: Access, blocking: Bool)
    throws(FileError)
  {
    if blocking || access == .direct {
      // Opening a FIFO would wait for a writer.
      self.init(try Descriptor(in: root.rawValue, path, O_RDONLY | O_NONBLOCK), access: access)
    } else {
      guard access == .nonblocking else { throw FileError(code: EAGAIN) }
      self.init(
        Descriptor(owning: try retryingInterrupts { linux_open_nowait(root.rawValue, path) }),
        access: access)
    }
  }

  deinit {
    guard MultiThreadedEventLoopGroup.currentEventLoop != nil else { return }
    if access == .blocking {
      descriptor.closeLater(on: .reads)
    } else if staysOpen.load(ordering: .relaxed), (try? status().st_nlink) == 0 {
      descriptor.closeLater(on: .deletions)
    }
  }

  func status() throws(FileError) -> stat {
    staysOpen.store(true, ordering: .relaxed)
    return try descriptor.status()
  }

  /// Tells the kernel to read ahead.
  func adviseSequentialAccess() {
    if access == .nonblocking {
      _ = posix_fadvise(descriptor.rawValue, 0, 0, POSIX_FADV_SEQUENTIAL)
    }
  }

  /// Reads at most `count` bytes. The result is empty only at the end of the file.
  ///
  /// - Returns: Nil if `blocking` is false and the read might block.
  func read(at offset: Int, count: Int, blocking: Bool) throws(FileError) -> ByteBuffer? {
    if !blocking, access == .blocking { return nil }
    let box = !blocking && count >= BlockChecksums.blockSize ? Self.bufferOfEventLoop() : nil
    var buffer = box.map { exchange(&$0.buffer, with: ByteBuffer()) } ?? ByteBuffer()
    buffer.clear(minimumCapacity: count)
    let fileDescriptor = descriptor.rawValue
    do throws(FileError) {
      try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) {
        bytes throws(FileError) in
        try retryingInterrupts {
          blocking || access == .direct
            ? pread(fileDescriptor, bytes.baseAddress, count, off_t(offset))
            : linux_pread_nowait(fileDescriptor, bytes.baseAddress, count, Int64(offset))
        }
      }
    } catch {
      // Only regular files support the call that does not wait.
      if !blocking, error.code == EAGAIN || error.code == EOPNOTSUPP { return nil }
      throw error
    }
    box?.buffer = buffer
    return buffer
  }

  /// Returns the current event loop's ``lastBuffer``. It is dropped soon, because a buffer that stays
  /// keeps the heap below it from shrinking.
  private static func bufferOfEventLoop() -> BufferBox? {
    if let box = lastBuffer.currentValue { return box }
    guard let eventLoop = MultiThreadedEventLoopGroup.currentEventLoop else { return nil }
    lastBuffer.currentValue = BufferBox()
    eventLoop.scheduleTask(in: .milliseconds(100)) { lastBuffer.currentValue = nil }
    return lastBuffer.currentValue
  }

  /// Returns the access to the files of a file system, given one of them.
  static func access(toFilesLike file: Descriptor) -> Access {
    var byte: UInt8 = 0
    let canRead = { linux_pread_nowait(file.rawValue, &byte, 1, 0) >= 0 || errno == EAGAIN }
    return switch linux_storage_of(file.rawValue) {
    case linux_storage_memory: .direct
    case linux_storage_local where canRead(): .nonblocking
    default: .blocking
    }
  }
}
