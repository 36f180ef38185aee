import NIOCore

/// A copy that is being written to the cache's directory. After an error of the disk, which it
/// reports, it ignores the rest of the value.
final class PendingCopy {
  private let header: ValueHeader
  private let files: FileObjectStore
  private let onError: (ObjectStoreError) -> Void
  /// Nil once the copy is stored or discarded.
  private var write: FileWrite?
  private var remainingBytes: Int
  private(set) var isStored = false

  init(
    _ header: ValueHeader, in files: FileObjectStore, onError: @escaping (ObjectStoreError) -> Void
  ) {
    self.header = header
    self.files = files
    self.onError = onError
    write = files.beginWrite(header)
    remainingBytes = header.info.size
  }

  /// Whether the copy needs no further bytes, because it is stored or has failed.
  var hasEnded: Bool { write == nil }

  /// Adds the next bytes of the value. The last ones make the copy visible.
  func append(_ bytes: ByteBuffer) async {
    guard let write else { return }
    remainingBytes -= bytes.readableBytes
    do throws(ObjectStoreError) {
      try await FileThreadPool.writes.run(timeout: files.timeout) { () throws(ObjectStoreError) in
        try write.append(bytes)
      }
      guard remainingBytes == 0 else { return }
      try await files.commit(write, header, if: .none)
      self.write = nil
      isStored = true
    } catch {
      onError(error)
      await discard()
    }
  }

  /// Removes what has been written, unless the copy is complete.
  func discard() async { await write.take()?.discard() }
}
