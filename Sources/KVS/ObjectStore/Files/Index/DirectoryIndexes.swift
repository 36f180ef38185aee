import Core
import Glibc
import Synchronization

/// Keeps the indexes of the large directories that were listed last. All methods block.
///
/// An index that is handed out has every change that any process has completed. Where a
/// ``DirectoryWatcher`` is not available, any change of its directory discards it instead.
final class DirectoryIndexes: Sendable {
  private struct Entry {
    /// Stays open, so that no other directory gets its inode number.
    let directory: Descriptor
    /// The directory's status before it was read.
    let status: stat
    let watch: Int32?
    /// Nil while it is being built.
    var index: DirectoryIndex?
    /// The changes that have arrived while it is being built.
    var pending: [DirectoryIndex.Change] = []
    var changeCount = 0

    func isDirectory(_ other: stat) -> Bool {
      status.st_ino == other.st_ino && status.st_dev == other.st_dev
    }

    func isCurrent(_ now: stat) -> Bool {
      let isUnchanged =
        status.st_ctim.tv_sec == now.st_ctim.tv_sec && status.st_ctim.tv_nsec == now.st_ctim.tv_nsec
      return now.st_nlink > 0 && (watch != nil || isUnchanged)
    }
  }

  private struct State {
    /// Created for the first index, because each user has only a few inotify instances.
    var watcher: DirectoryWatcher?
    /// The most recently used is last.
    var entries: [Entry] = []
    /// A build writes, and so hangs on a frozen disk. One at a time leaves a thread for other listings.
    var isBuilding = false

    mutating func remove(at position: Int) {
      if let watch = entries.remove(at: position).watch { watcher?.remove(watch) }
    }

    mutating func removeAll() { while !entries.isEmpty { remove(at: 0) } }

    /// Applies the queued changes. Beyond `limit` of them, the index with the most is discarded.
    mutating func catchUp(limit: Int) {
      let watcher = watcher
      watcher?.drain { event in
        guard case .changed(let watch, let change) = event else { return removeAll() }
        guard let position = entries.firstIndex(where: { $0.watch == watch }) else { return }
        if entries[position].index == nil { entries[position].pending.append(change) }
        entries[position].index?.apply(change)
        entries[position].changeCount += 1
        let counts = entries.map(\.changeCount)
        if counts.reduce(0, +) > limit, let most = counts.max().flatMap(counts.firstIndex(of:)) {
          remove(at: most)
        }
      }
    }
  }

  /// Two changes within this many seconds can leave a directory with the same time stamp.
  private static let timeStampResolution: Int64 = 2

  let limits: DirectoryIndex.Limits
  private let store: StoreDirectory
  private let isWatchable: @Sendable (Descriptor) -> Bool
  private let clock: any TimeSource
  private let state = Mutex(State())

  init(
    of store: StoreDirectory, _ limits: DirectoryIndex.Limits,
    isWatchable: @escaping @Sendable (Descriptor) -> Bool, clock: any TimeSource
  ) {
    self.store = store
    self.limits = limits
    self.clock = clock
    self.isWatchable = isWatchable
  }

  /// Returns the index of a directory, if there is one.
  ///
  /// - Parameter path: Relative to `values/`; empty for that directory itself.
  func existing(_ path: String) -> DirectoryIndex? {
    guard state.withLock({ !$0.entries.isEmpty }), let (_, status) = open(path) else { return nil }
    return state.withLock { (state) -> DirectoryIndex? in
      state.catchUp(limit: limits.changes)
      guard let position = state.entries.firstIndex(where: { $0.isDirectory(status) }) else {
        return nil
      }
      guard state.entries[position].isCurrent(status) else {
        state.remove(at: position)
        return nil
      }
      let entry = state.entries.remove(at: position)
      state.entries.append(entry)
      return entry.index
    }
  }

  /// Builds and keeps the index of a directory.
  ///
  /// - Returns: Nil if the caller must scan instead: another thread builds an index, the disk is
  ///   full or hangs, or an index would not stay current.
  func build(_ path: String, _ cancellation: CancellationFlag) -> DirectoryIndex? {
    build(path) { try? DirectoryIndex(of: $0, in: store, limits, cancellation) }
  }

  /// Keeps the index that `read` makes of a directory, with the changes that arrive meanwhile.
  func build(_ path: String, read: (Descriptor) -> DirectoryIndex?) -> DirectoryIndex? {
    guard !FileThreadPool.writes.hasHung, let (directory, status) = open(path),
      register(directory, status)
    else { return nil }
    let built = read(directory)
    return state.withLock { (state) -> DirectoryIndex? in
      state.isBuilding = false
      // The read can miss a name whose file is replaced meanwhile.
      state.catchUp(limit: limits.changes)
      guard let position = state.entries.firstIndex(where: { $0.directory === directory }) else {
        return nil
      }
      guard var index = built else {
        state.remove(at: position)
        return nil
      }
      for change in exchange(&state.entries[position].pending, with: []) { index.apply(change) }
      state.entries[position].index = index
      return index
    }
  }

  /// Frees the indexes that can no longer be used, such as those of deleted directories.
  func removeOutdated() {
    let entries = state.withLock { $0.entries }
    let outdated = entries.filter { (try? $0.directory.status()).map($0.isCurrent) != true }
    state.withLock { state in
      state.catchUp(limit: limits.changes)
      for entry in outdated {
        guard let position = state.entries.firstIndex(where: { $0.directory === entry.directory })
        else { continue }
        state.remove(at: position)
      }
    }
  }

  func removeAll() { state.withLock { $0.removeAll() } }

  /// Starts to collect the changes of a directory that is about to be read. Returns whether it did.
  private func register(_ directory: Descriptor, _ status: stat) -> Bool {
    let isSettled = Int64(status.st_ctim.tv_sec) + Self.timeStampResolution < clock.objectTime
    // A mount or a link can put any subdirectory on another file system.
    let mayWatch = isWatchable(directory)
    return state.withLock { (state) -> Bool in
      state.catchUp(limit: limits.changes)
      if state.isBuilding || state.entries.contains(where: { $0.isDirectory(status) }) {
        return false
      }
      if mayWatch, state.watcher == nil { state.watcher = DirectoryWatcher() }
      let watch = mayWatch ? state.watcher?.watch(directory) : nil
      guard watch != nil || isSettled else { return false }
      if state.entries.count == limits.indexes { state.remove(at: 0) }
      state.entries.append(Entry(directory: directory, status: status, watch: watch))
      state.isBuilding = true
      return true
    }
  }

  private func open(_ path: String) -> (Descriptor, stat)? {
    let name = path.isEmpty ? "." : path
    guard let directory = try? Descriptor(in: store.values.rawValue, name, O_RDONLY | O_DIRECTORY),
      let status = try? directory.status()
    else { return nil }
    return (directory, status)
  }
}
