/// Visits each readable file of a file store, and removes empty directories. Blocks the thread.
struct ValueFileWalk {
  /// Returns whether it has changed the file.
  typealias Visitor = (ValueFile) throws(ObjectStoreError) -> Bool

  struct Outcome: Sendable {
    /// The number of files that the visitor has changed.
    var changed = 0
    /// The number of corrupt files.
    var corrupt = 0
    /// The number of files and directories that could not be read.
    var unreadable = 0
    /// The error of the first unreadable one.
    var firstError: ObjectStoreError?
    /// Whether another walk may get further, without anyone repairing the store.
    var hasTemporaryFailure = false
  }

  /// The maximum number of subdirectories per level that are held in memory.
  private static let batchSize = 4096

  private let files: BlockingFileStore
  private let cancellation: CancellationFlag
  private let visitor: Visitor
  private var outcome = Outcome()

  init(_ files: BlockingFileStore, _ cancellation: CancellationFlag, _ visitor: @escaping Visitor) {
    self.files = files
    self.cancellation = cancellation
    self.visitor = visitor
  }

  mutating func run() throws(ObjectStoreError) -> Outcome {
    var levels = [try scan(at: "", below: [])]
    while var level = levels.popLast() {
      var next = level.next()
      if next == nil, level.hasMore {
        try read(&level)
        next = level.next()
      }
      guard let child = next else {
        // A dead process may have left the directory empty. A live writer would recreate it.
        if !level.path.isEmpty { files.tree.prune([level.path]) }
        continue
      }
      levels.append(level)
      levels.append(
        try scan(
          at: level.path.isEmpty ? child.name : "\(level.path)/\(child.name)",
          below: child.keyPrefix))
    }
    return outcome
  }

  /// Visits the files in a directory, and returns its subdirectories.
  private mutating func scan(
    at path: String, below prefix: [UInt8]
  ) throws(ObjectStoreError) -> DirectoryCursor {
    var level = DirectoryCursor(path, below: prefix, size: Self.batchSize)
    var hasDirectories = false
    var scratch: [UInt8] = []
    do throws(ObjectStoreError) {
      try DirectoryStream.forEach(in: files.directory.values, path) {
        name throws(ObjectStoreError) in
        try cancellation.check()
        switch DirectoryEntry.kind(of: name, below: prefix, &scratch) {
        case .value: try visit(scratch)
        case .directory, .continuation: hasDirectories = true
        case nil: break
        }
      }
    } catch {
      try recordUnreadable(error)
    }
    if hasDirectories { try read(&level) }
    return level
  }

  private mutating func read(_ level: inout DirectoryCursor) throws(ObjectStoreError) {
    do throws(ObjectStoreError) {
      try level.read(from: files.directory.values, cancellation) { kind, _ in kind != .value }
    } catch {
      try recordUnreadable(error)
    }
  }

  /// Counts an unreadable file or directory, so that the walk continues with the others.
  private mutating func recordUnreadable(_ error: ObjectStoreError) throws(ObjectStoreError) {
    if error.kind == .cancelled { throw error }
    outcome.unreadable += 1
    outcome.firstError = outcome.firstError ?? error
    if ![.format, .denied, .corrupt].contains(error.kind) { outcome.hasTemporaryFailure = true }
  }

  private mutating func visit(_ bytes: [UInt8]) throws(ObjectStoreError) {
    let key: ObjectKey
    do { key = try ObjectKey(bytes) } catch { return }
    do throws(ObjectStoreError) {
      guard case .value(let file) = try files.open(key, blocking: true) else { return }
      if try visitor(file) { outcome.changed += 1 }
    } catch {
      if error.kind == .corrupt { outcome.corrupt += 1 } else { try recordUnreadable(error) }
    }
  }
}
