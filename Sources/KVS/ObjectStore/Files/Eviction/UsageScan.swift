import Glibc

/// The size and the time of last use of a value's file.
struct FileUsage: Sendable {
  /// File systems allocate whole blocks, so even a tiny value takes this many bytes.
  static let blockSize = 4096

  /// The access and modification times that mark a file as used now. The kernel's own time stamps
  /// advance only every few milliseconds.
  static var currentTimes: [timespec] {
    var now = timespec()
    clock_gettime(CLOCK_REALTIME, &now)
    // An access time after the other times keeps the next read from updating it (`relatime`).
    return [timespec(tv_sec: now.tv_sec + 1, tv_nsec: now.tv_nsec), now]
  }

  /// Relative to `values/`.
  let path: String
  let isDirectory: Bool
  /// In bytes, rounded up to whole blocks.
  let size: Int
  /// The file's modification time, in nanoseconds since 1970.
  let lastUse: Int

  /// Returns nil if there is no such file.
  init?(_ path: String, in root: Descriptor) {
    var status = stat()
    guard fstatat(root.rawValue, path, &status, AT_SYMLINK_NOFOLLOW) == 0 else { return nil }
    self.path = path
    isDirectory = status.st_mode & S_IFMT == S_IFDIR
    size = (Int(status.st_size) + Self.blockSize - 1) / Self.blockSize * Self.blockSize
    lastUse = Int(status.st_mtim.tv_sec) &* 1_000_000_000 &+ Int(status.st_mtim.tv_nsec)
  }
}

/// One pass over all files of values, which sums their sizes and finds the least recently used.
struct UsageScan {
  /// The maximum number of eviction candidates, which bounds the memory of a scan.
  private static let candidateCount = 16_384

  /// In bytes.
  private(set) var total = 0
  /// The part of the total that cannot be evicted.
  private(set) var protected = 0
  /// The least recently used files that can be evicted, oldest first.
  private(set) var oldest: [FileUsage] = []

  /// Scans the tree. Blocks.
  init(of root: Descriptor, _ limit: SizeLimit, _ cancellation: CancellationFlag)
    throws(ObjectStoreError)
  {
    try scan("", in: root, limit, cancellation)
    keepOldest()
  }

  private mutating func scan(
    _ directory: String, in root: Descriptor, _ limit: SizeLimit, _ cancellation: CancellationFlag
  ) throws(ObjectStoreError) {
    try DirectoryStream.forEach(in: root, directory) { bytes throws(ObjectStoreError) in
      try cancellation.check()
      let name = String(decoding: bytes, as: UTF8.self)
      let path = directory.isEmpty ? name : "\(directory)/\(name)"
      guard path != limit.exemptDirectory, let file = FileUsage(path, in: root) else { return }
      if file.isDirectory {
        try scan(path, in: root, limit, cancellation)
      } else if limit.isProtected(path) {
        total += file.size
        protected += file.size
      } else {
        total += file.size
        oldest.append(file)
        if oldest.count == 2 * Self.candidateCount { keepOldest() }
      }
    }
  }

  private mutating func keepOldest() {
    oldest.sort { $0.lastUse < $1.lastUse }
    oldest.removeLast(max(0, oldest.count - Self.candidateCount))
  }
}
