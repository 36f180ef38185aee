import CLinux
import Glibc
import NIOCore

/// The file of a value that is being written. Its creator must rename or discard it.
final class TemporaryFile: Sendable {
  let name: String
  let directory: Descriptor
  private let descriptor: Descriptor

  init(in store: StoreDirectory) throws(ObjectStoreError) {
    name = ETag.random().text
    do throws(FileError) {
      directory = try store.processDirectory()
      descriptor = try Descriptor(in: directory.rawValue, name, O_WRONLY | O_CREAT | O_EXCL)
    } catch {
      throw error.storeError("cannot create a temporary file")
    }
  }

  func write(_ buffer: ByteBuffer, at offset: Int) throws(ObjectStoreError) {
    try withStoreError("cannot write a value") { () throws(FileError) in
      try descriptor.write(buffer, at: offset)
    }
  }

  /// Starts writeback of a range, and waits for much earlier ones, so that ``sync()`` is short.
  func beginSync(of range: Range<Int>) {
    _ = linux_begin_writing(descriptor.rawValue, Int64(range.lowerBound), Int64(range.count))
  }

  func sync() throws(ObjectStoreError) {
    try withStoreError("cannot write a value") { () throws(FileError) in try descriptor.sync() }
  }

  /// Removes the file. Does nothing if it has been renamed.
  func discard() { unlinkat(directory.rawValue, name, 0) }
}
