/// Chooses the files to evict, without making any caller wait for a scan of the whole store. Blocks.
///
/// The candidates are the least recently used files of the last scan. Access times only increase, so
/// every other file is newer than these. The next scan is due before they are used up, and callers
/// advance it in short steps. If they run out first, or no scan has ended yet, the least recently used
/// file that the scan has seen stands in, as in Redis's approximated LRU.
struct EvictionQueue {
  /// A file that stands in is the oldest of at least this many.
  private static let minimumSample = 1024
  /// Each further one takes this many more files, so it is among the oldest sixteenth of those seen.
  private static let samplePerEviction = 16
  /// The number of files that one step of a scan visits.
  private static let stepLength = 256
  /// The most steps to take for one file. Protected files can keep them from finding a sample.
  private static let maximumSteps = 16

  private struct Progress {
    var scan: UsageScan
    let start: UsageAccounts.Totals
    /// The number of evictable files that the scan must have seen before the next one stands in.
    var sample = EvictionQueue.minimumSample

    var hasSample: Bool { scan.evictableCount >= sample && scan.hasCandidates }
  }

  private let root: Descriptor
  private let limit: SizeLimit
  private let accounts: UsageAccounts
  /// The oldest is last.
  private var candidates: [FileUsage] = []
  /// Whether the last scan may have found more evictable files than it could keep.
  private var isTruncated = false
  private var progress: Progress?
  /// Whether a scan has corrected the accounts, which may be out of date after a crash, or after a
  /// run without a limit.
  private(set) var hasScanned = false

  init(root: Descriptor, _ limit: SizeLimit, _ accounts: UsageAccounts) {
    self.root = root
    self.limit = limit
    self.accounts = accounts
  }

  var isScanning: Bool { progress != nil }

  var hasCandidates: Bool { !candidates.isEmpty }

  /// Whether a scan should begin or go on.
  var needsScan: Bool {
    let isRunningOut = isTruncated && candidates.count <= limit.candidateCount / 4
    return isScanning || !hasScanned || isRunningOut
  }

  /// Returns the next file to evict, after at most a few steps of a scan.
  ///
  /// - Returns: Nil if there is none, or if a scan has seen too few yet and ``isScanning``.
  mutating func next(_ cancellation: CancellationFlag) throws(ObjectStoreError) -> FileUsage? {
    if let oldest = candidates.popLast() { return oldest }
    for _ in 0..<Self.maximumSteps where progress?.hasSample != true {
      try advanceScan(cancellation)
      guard isScanning else { return candidates.popLast() }
    }
    guard progress?.hasSample == true else { return nil }
    progress?.sample += Self.samplePerEviction
    return progress?.scan.removeOldest()
  }

  /// Returns the next file of the last complete scan, if one is left.
  mutating func nextCandidate() -> FileUsage? { candidates.popLast() }

  /// Makes the file that was returned last the next one again.
  mutating func putBack(_ file: FileUsage) { candidates.append(file) }

  /// Takes one step of the scan, or of a new one if none is in progress.
  mutating func advanceScan(_ cancellation: CancellationFlag) throws(ObjectStoreError) {
    try cancellation.check()
    // After an error, the next call begins again.
    var current =
      if let current = progress.take() { current } else {
        Progress(scan: UsageScan(of: root, limit), start: try accounts.totals())
      }
    guard try current.scan.advance(by: Self.stepLength, cancellation.progress) else {
      progress = current
      return
    }
    try accounts.correct(with: current.scan, since: current.start)
    candidates = current.scan.sortedCandidates()
    isTruncated = candidates.count == limit.candidateCount
    hasScanned = true
  }
}
