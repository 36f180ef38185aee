import Core
import Glibc
import NIOCore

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

  /// Rounds the length of a file up to whole blocks.
  static func space(for length: Int) -> Int { (length + blockSize - 1) / blockSize * blockSize }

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
    size = Self.space(for: Int(status.st_size))
    lastUse = Int(status.st_mtim.tv_sec) &* 1_000_000_000 &+ Int(status.st_mtim.tv_nsec)
  }
}

/// One pass over all files of values, in steps, which sums their sizes and finds the least recently
/// used.
struct UsageScan {
  /// In bytes.
  private(set) var total = 0
  /// The part of the total that cannot be evicted.
  private(set) var protected = 0
  /// The number of files seen that can be evicted.
  private(set) var evictableCount = 0
  /// The least recently used files that can be evicted. If `isSorted`, the oldest is last.
  private var candidates: [FileUsage] = []
  private var isSorted = true
  /// Files from this time of last use on are too new to be candidates.
  private var cutoff = Int.max
  private var walk: DirectoryWalk
  private let root: Descriptor
  private let limit: SizeLimit

  init(of root: Descriptor, _ limit: SizeLimit) {
    self.root = root
    self.limit = limit
    walk = DirectoryWalk(.init(path: ""), in: root)
  }

  /// Visits some more files, and returns whether the scan is complete. Blocks.
  mutating func advance(by steps: Int, _ progress: ProgressTracker) throws(ObjectStoreError) -> Bool
  {
    for _ in 0..<steps {
      guard let (directory, name) = try walk.next() else { return true }
      progress.record()
      let path = directory.path(of: String(decoding: name, as: UTF8.self))
      guard path != limit.exemptDirectory, let file = FileUsage(path, in: root) else { continue }
      if file.isDirectory { try walk.enter(.init(path: path)) } else { add(file) }
    }
    return false
  }

  /// Returns the candidates so far, with the oldest last.
  mutating func sortedCandidates() -> [FileUsage] {
    sort()
    return candidates
  }

  /// - Parameter time: In nanoseconds since 1970.
  mutating func removeOldest(usedBefore time: Int) -> FileUsage? {
    sort()
    guard let oldest = candidates.last, oldest.lastUse < time else { return nil }
    candidates.removeLast()
    // Further files must be able to stand in, even if older ones have been dropped.
    if candidates.isEmpty { cutoff = .max }
    return oldest
  }

  private mutating func add(_ file: FileUsage) {
    total += file.size
    guard !limit.isProtected(file.path) else {
      protected += file.size
      return
    }
    evictableCount += 1
    guard file.lastUse < cutoff else { return }
    candidates.append(file)
    isSorted = false
    if candidates.count == 2 * limit.candidateCount { sort() }
  }

  private mutating func sort() {
    if isSorted { return }
    isSorted = true
    candidates.sort { $0.lastUse > $1.lastUse }
    guard candidates.count > limit.candidateCount else { return }
    candidates.removeFirst(candidates.count - limit.candidateCount)
    cutoff = candidates[0].lastUse
  }
}
