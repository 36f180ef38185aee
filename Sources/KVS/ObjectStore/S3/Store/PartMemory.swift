import Synchronization

/// The memory that all uploads to S3 may use together. Nobody waits for it.
final class PartMemory: Sendable {
  private let freeBytes: Mutex<Int>

  init(bytes: Int) { freeBytes = Mutex(bytes) }

  var free: Int { freeBytes.withLock { $0 } }

  /// Returns false, and reserves nothing, if fewer bytes are free.
  func reserve(_ bytes: Int) -> Bool {
    freeBytes.withLock { free in
      guard bytes <= free else { return false }
      free -= bytes
      return true
    }
  }

  func release(_ bytes: Int) { freeBytes.withLock { $0 += bytes } }
}
