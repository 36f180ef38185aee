import CLinux

/// Identifies a version of a file by device, inode, size and time. It also changes when a symlink
/// in the path is swapped.
package struct FileStamp: Hashable, Sendable {
  private var statFields: [Int64] = []

  /// Returns `nil` if the file does not exist. Blocks.
  package init?(_ path: String) {
    var stamp = linux_stamp()
    guard linux_stamp_of(path, &stamp) == 0 else { return nil }
    statFields = [
      Int64(truncatingIfNeeded: stamp.device), Int64(truncatingIfNeeded: stamp.inode), stamp.size,
      stamp.seconds, stamp.nanoseconds,
    ]
  }
}
