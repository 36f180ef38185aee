import CLinux

/// What tells one version of a file from the next, also when a link on its path has been changed.
package struct FileStamp: Hashable, Sendable {
  private var numbers: [Int64] = []

  /// - Returns: nil if there is no such file.
  package init?(_ path: String) {
    var stamp = linux_stamp()
    guard linux_stamp_of(path, &stamp) == 0 else { return nil }
    numbers = [
      Int64(truncatingIfNeeded: stamp.device), Int64(truncatingIfNeeded: stamp.inode), stamp.size,
      stamp.seconds, stamp.nanoseconds,
    ]
  }
}
