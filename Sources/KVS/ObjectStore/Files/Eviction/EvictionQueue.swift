import Core

/// Chooses the files to evict, without making any caller wait for a scan of the whole store. Blocks.
///
/// The candidates are the least recently used files of the last scan. Access times only increase, so
/// every other file is newer than these. The next scan is due before they are used up, and callers
/// advance it in short steps. If they run out first, or no scan has ended yet, the least recently used
/// file that the scan has seen stands in. A scan goes directory by directory, so that file can be much
/// newer than the oldest of the store.
struct EvictionQueue {
  /// A file that stands in is the oldest of at least this many.
  private static let minimumSample = 1024
  /// Each further one takes this many more files, so it is among the oldest sixteenth of those seen.
  private static let samplePerEviction = 16
  /// The number of files that one step of a scan visits.
  private static let stepLength = 256
  /// A file counts as recently used for this many seconds.
  private static let recentSeconds = 600
  /// The shortest pause before a scan that is not needed for an eviction.
  private static let minimumPause = Duration.seconds(10)

  private struct Progress {
    var scan: UsageScan
    let start: UsageAccounts.Totals
    let startTime: Duration
    /// The number of evictable files that the scan must have seen before the next one stands in.
    var sample = EvictionQueue.minimumSample

    /// - Parameter time: In nanoseconds since 1970.
    mutating func takeStandIn(usedBefore time: Int) -> FileUsage? {
      guard scan.evictableCount >= sample, let oldest = scan.removeOldest(usedBefore: time) else {
        return nil
      }
      sample += EvictionQueue.samplePerEviction
      return oldest
    }
  }

  private struct CompletedScan {
    let evictableCount: Int
    /// Whether changes during the scan may have left an error in the accounts.
    let needsRepeat: Bool
    /// Scans that are not needed for an eviction wait for this, and so take a tenth of the time at most.
    let pauseEnd: Duration
  }

  private let root: Descriptor
  private let limit: SizeLimit
  private let accounts: UsageAccounts
  private let clock: any TimeSource
  /// The oldest is last.
  private var candidates: [FileUsage] = []
  private var progress: Progress?
  private var lastScan: CompletedScan?

  init(root: Descriptor, _ limit: SizeLimit, _ accounts: UsageAccounts, clock: any TimeSource) {
    self.root = root
    self.limit = limit
    self.accounts = accounts
    self.clock = clock
  }

  /// Whether a scan has corrected the accounts, which may be out of date after a crash, or after a
  /// run without a limit.
  var hasScanned: Bool { lastScan != nil }

  var isScanning: Bool { progress != nil }

  var hasCandidates: Bool { !candidates.isEmpty }

  /// Whether files may be left to evict, as far as the scans have shown.
  var mayHaveFiles: Bool { isScanning || hasCandidates || isTruncated }

  /// Whether a scan should begin or go on.
  var needsScan: Bool {
    guard let lastScan, !isScanning else { return true }
    let isRunningOut = isTruncated && candidates.count <= limit.candidateCount / 4
    let isRepeatDue = lastScan.needsRepeat && clock.now >= lastScan.pauseEnd
    return isRunningOut || isRepeatDue
  }

  /// Whether the last scan found more evictable files than it could keep.
  private var isTruncated: Bool { (lastScan?.evictableCount ?? 0) > limit.candidateCount }

  /// Returns the next file to evict, or nil if that takes ``advanceScan(_:)``.
  ///
  /// - Parameter sparingRecent: Whether a recently used file must not stand in.
  mutating func next(sparingRecent: Bool) -> FileUsage? {
    if let oldest = candidates.popLast() { return oldest }
    let time = sparingRecent ? (clock.unixSeconds - Self.recentSeconds) * 1_000_000_000 : Int.max
    return progress?.takeStandIn(usedBefore: time)
  }

  /// Returns the next file of the last complete scan, if one is left.
  mutating func nextCandidate() -> FileUsage? { candidates.popLast() }

  /// Makes the file that was returned last the next one again.
  mutating func putBack(_ file: FileUsage) { candidates.append(file) }

  /// Takes one step of the scan, or of a new one if none is in progress. A store that has nothing to
  /// evict is scanned again only after a pause.
  mutating func advanceScan(_ cancellation: CancellationFlag) throws(ObjectStoreError) {
    try cancellation.check()
    if !isScanning, try isPausing() { return }
    // After an error, the next call begins again.
    var current =
      if let current = progress.take() { current } else {
        Progress(
          scan: UsageScan(of: root, limit), start: try accounts.totals(), startTime: clock.now)
      }
    guard try current.scan.advance(by: Self.stepLength, cancellation.progress) else {
      progress = current
      return
    }
    let accuracy = try accounts.correct(with: current.scan, since: current.start)
    candidates = current.scan.sortedCandidates()
    let trusted: UsageLedger.Accuracy = hasScanned ? .plausible : .exact
    let now = clock.now
    lastScan = CompletedScan(
      evictableCount: current.scan.evictableCount, needsRepeat: accuracy < trusted,
      pauseEnd: now + max(Self.minimumPause, (now - current.startTime) * 9))
  }

  private func isPausing() throws(ObjectStoreError) -> Bool {
    guard let lastScan, lastScan.evictableCount == 0, clock.now < lastScan.pauseEnd else {
      return false
    }
    return try accounts.evictableBytes() <= 0
  }
}
