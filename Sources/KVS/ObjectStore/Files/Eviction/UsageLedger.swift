import Glibc
import Synchronization

/// The disk space that stored values use, for enforcing the size limit. It is kept in a file that
/// all processes with the same data directory share.
///
/// The file is not synced, and a process can be killed between changing a file and recording it.
/// Each scan of the directory therefore corrects the total.
final class UsageLedger: Sendable {
  /// What a scan has shown about a total, from the least certain to the most.
  enum Accuracy: Comparable {
    /// The total was wrong, and is now an upper bound.
    case estimated
    /// The total is within the scan's bounds.
    case plausible
    /// Nothing changed during the scan.
    case exact
  }

  /// The content of the file, in bytes of disk space.
  struct Totals: BitwiseCopyable, Equatable {
    private(set) var used = 0
    // Running sums that wrap around. Their differences tell what changed during a scan.
    private var added = 0
    private var removed = 0

    /// Records that a file of `old` bytes was replaced by one of `new` bytes; 0 means no file.
    mutating func record(old: Int, new: Int) {
      used &+= new &- old
      added &+= new
      removed &+= old
    }

    /// Corrects the total with the sum that a scan found.
    ///
    /// A scan may or may not see what changes while it runs, so it only gives bounds. A total
    /// outside them becomes the upper one, which keeps the store within its limit.
    ///
    /// - Parameter start: The totals when the scan began.
    @discardableResult
    mutating func correct(scanned: Int, since start: Totals) -> Accuracy {
      let lower = max(0, scanned &- (removed &- start.removed))
      let upper = max(0, scanned &+ (added &- start.added))
      let isWithinBounds = lower <= used && used <= upper
      if !isWithinBounds { used = upper }
      if lower == upper { return .exact }
      return isWithinBounds ? .plausible : .estimated
    }
  }

  private let file: Mutex<Descriptor>
  private let timeout: Duration

  /// - Parameter timeout: How long to wait for another process that has locked the ledger.
  init(_ name: String = "usage", in root: Descriptor, timeout: Duration) throws(FileError) {
    file = Mutex(try Descriptor(in: root.rawValue, name, O_RDWR | O_CREAT))
    self.timeout = timeout
  }

  /// Runs `body` while no other thread or process does, and saves its changes. Blocks.
  ///
  /// - Throws: `busy` after the timeout, or what `body` throws.
  func update<Value: Sendable>(
    _ body: (inout Totals) throws(ObjectStoreError) -> Value
  ) throws(ObjectStoreError) -> Value {
    let deadline = ContinuousClock.now + timeout
    return try file.withLock { (file) throws(ObjectStoreError) -> Value in
      try Self.lock(file, until: deadline)
      defer { file.unlock() }
      let size = MemoryLayout<Totals>.size
      var totals = Totals()
      if pread(file.rawValue, &totals, size, 0) != size { totals = Totals() }
      let before = totals
      let value = try body(&totals)
      // Deleting must work on a full disk. The next scan corrects an entry that was not saved.
      if totals != before { _ = pwrite(file.rawValue, &totals, size, 0) }
      return value
    }
  }

  func totals() throws(ObjectStoreError) -> Totals {
    try update { (totals) throws(ObjectStoreError) -> Totals in totals }
  }

  private static func lock(
    _ file: Descriptor, until deadline: ContinuousClock.Instant
  ) throws(ObjectStoreError) {
    while true {
      let isLocked = try withStoreError("cannot lock the usage file") { () throws(FileError) in
        try file.tryLock()
      }
      if isLocked { return }
      if ContinuousClock.now >= deadline {
        throw ObjectStoreError(.busy, "another process keeps the usage file locked")
      }
      usleep(200)
    }
  }
}
