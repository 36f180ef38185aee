import Core
import Logging
import Synchronization

/// The copies of a ``CachingObjectStore``, in a file store that may fail at any time.
///
/// No method reports an error of the disk. After one, the directory takes no new copies until it
/// has been opened again, which also repairs a directory that was removed.
final class CacheDirectory: Sendable {
  private struct State {
    /// Nil while the directory is not open, or has an outdated copy. Changes pass it by meanwhile,
    /// so it is emptied before its next use.
    var files: FileObjectStore?
    var hasFailed = false
  }

  private static let repairInterval = Duration.seconds(30)

  private let configuration: FileObjectStore.Configuration
  private let clock: any TimeSource
  private let logger: Logger
  private let onError: @Sendable () -> Void
  private let state = Mutex(State())

  init(
    _ configuration: FileObjectStore.Configuration, clock: any TimeSource, logger: Logger,
    onError: @escaping @Sendable () -> Void
  ) {
    var configuration = configuration
    // Checksums detect what a power failure leaves behind.
    configuration.isDurable = false
    configuration.timeout = Timeouts.cacheOutage
    self.configuration = configuration
    self.clock = clock
    self.logger = logger
    self.onError = onError
    reopen(isStarting: true)
  }

  /// The size of the largest value that can be cached, in bytes.
  var maximumBytes: Int { configuration.sizeLimit?.maximumValueBytes ?? .max }

  var acceptsCopies: Bool { state.withLock { $0.files != nil && !$0.hasFailed } }

  /// Returns a key's copy, or nil if it is missing, expired or unreadable.
  func open(_ key: ObjectKey) async -> ValueFile? {
    let files = state.withLock { $0.files }
    do throws(ObjectStoreError) {
      return try await files?.open(key)
    } catch {
      await discard(key, after: error)
      return nil
    }
  }

  /// Begins a copy of a value. Returns nil if the directory cannot hold it.
  func beginCopy(of key: ObjectKey, _ info: ObjectInfo) -> PendingCopy? {
    guard let files = state.withLock({ $0.hasFailed ? nil : $0.files }), info.size <= maximumBytes,
      let header = try? ValueHeader(checking: key, info)
    else { return nil }
    return PendingCopy(header, in: files, onError: report)
  }

  /// Removes a key's copy, even if the task is cancelled.
  func remove(_ key: ObjectKey) async {
    guard let files = state.withLock({ $0.files }) else { return }
    // An unstructured task does not inherit the cancellation, which would leave an outdated copy.
    await Task {
      do throws(ObjectStoreError) {
        try await files.delete(key, if: .none)
      } catch {
        if await Self.mayHaveCopy(of: key, in: files) { close() }
        report(error)
      }
    }.value
  }

  /// Removes the copies whose keys have a prefix. If they cannot be listed, no copy is served again.
  func removeAll(below prefix: String) async {
    guard let files = state.withLock({ $0.files }) else { return }
    var request = ListRequest(prefix: prefix, limit: ListRequest.maximumLimit)
    repeat {
      let page: ListPage
      do {
        page = try await files.list(request)
      } catch {
        if error.kind != .cancelled { close() }
        return report(error)
      }
      for key in page.entries.compactMap({ try? ObjectKey($0.name) }) { await remove(key) }
      request.after = page.next
    } while request.after != nil
  }

  /// Reports a failed read of a copy, and removes the copy if it is corrupt.
  func discard(_ key: ObjectKey, after error: ObjectStoreError) async {
    report(error)
    if error.kind == .corrupt { await remove(key) }
  }

  /// Repairs and trims the directory and removes expired copies, until the task is cancelled.
  func run() async {
    var nextSweep = clock.now
    while !Task.isCancelled {
      if !acceptsCopies {
        // If the disk hangs, the directory is open once this has ended.
        try? await FileThreadPool.checks.run { self.reopen(isStarting: false) }
      }
      let files = state.withLock { $0.files }
      await withDiscardingTaskGroup { group in
        group.addTask { await files?.keepTrimmed() }
        if clock.now >= nextSweep {
          await files?.sweepAndLog()
          nextSweep = clock.now + configuration.sweepInterval
        }
        try? await clock.sleep(for: Self.repairInterval)
        // A repair replaces the store.
        group.cancelAll()
      }
    }
  }

  private func reopen(isStarting: Bool) {
    do throws(ObjectStoreError) {
      let files = try FileObjectStore(configuration, clock: clock, logger: logger)
      let wasOpen = state.withLock { $0.files != nil }
      if !wasOpen, !isStarting { try files.evictAll() }
      state.withLock { state in
        guard wasOpen == (state.files != nil) else { return }
        state = State(files: files)
      }
    } catch {
      report(error)
    }
  }

  private static func mayHaveCopy(of key: ObjectKey, in files: FileObjectStore) async -> Bool {
    do throws(ObjectStoreError) {
      return try await files.open(key) != nil
    } catch {
      return true
    }
  }

  private func close() { state.withLock { $0.files = nil } }

  private func report(_ error: ObjectStoreError) {
    if error.kind == .cancelled { return }
    onError()
    // These concern one value, and not the directory.
    let isLocal = [.corrupt, .tooLarge].contains(error.kind)
    if !isLocal, state.withLock({ exchange(&$0.hasFailed, with: true) }) { return }
    logger.warning(
      "the cache failed; values are read from the bucket", metadata: ["reason": "\(error)"])
  }
}
