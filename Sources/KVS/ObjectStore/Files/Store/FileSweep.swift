/// One pass over a file store's directory tree that removes expired values, and migrates files of
/// format 1. Blocks the thread.
struct FileSweep {
  struct Outcome: Sendable {
    var removed = 0
    var migrated = 0
    /// The number of corrupt files.
    var corrupt = 0
    /// The number of files and directories that could not be read.
    var unreadable = 0
    /// The error of the first unreadable one.
    var firstError: ObjectStoreError?
  }

  /// The maximum number of subdirectories per level that are held in memory.
  private static let batchSize = 4096

  private let files: BlockingFileStore
  private let cancellation: CancellationFlag
  private var outcome = Outcome()

  init(_ files: BlockingFileStore, _ cancellation: CancellationFlag) {
    self.files = files
    self.cancellation = cancellation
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

  /// Removes the expired values in a directory, and returns its subdirectories.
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

  /// Counts an unreadable file or directory, so that the sweep continues with the others.
  private mutating func recordUnreadable(_ error: ObjectStoreError) throws(ObjectStoreError) {
    if error.kind == .cancelled { throw error }
    outcome.unreadable += 1
    outcome.firstError = outcome.firstError ?? error
  }

  private mutating func visit(_ bytes: [UInt8]) throws(ObjectStoreError) {
    let key: ObjectKey
    do { key = try ObjectKey(bytes) } catch { return }
    do throws(ObjectStoreError) {
      guard case .value(let file) = try files.open(key, blocking: true) else { return }
      if file.info.isExpired(at: files.clock.objectTime) {
        if try files.removeExpired(key) { outcome.removed += 1 }
      } else if !file.hasChecksums {
        try migrate(file)
        outcome.migrated += 1
      }
    } catch {
      switch error.kind {
      case .corrupt: outcome.corrupt += 1
      // A client has changed the value during its migration.
      case .conditionFailed: break
      default: try recordUnreadable(error)
      }
    }
  }

  /// Replaces a file with one of the current format, which has the same content and metadata.
  private func migrate(_ file: ValueFile) throws(ObjectStoreError) {
    let header = ValueHeader(key: file.key, info: file.info)
    let size = file.info.size
    let write = FileWrite(in: files, headerLength: header.length, length: size)
    defer { write.discardBlocking() }
    for start in stride(from: 0, to: size, by: FileContent.chunkSize) {
      try cancellation.check()
      let range = start..<min(size, start + FileContent.chunkSize)
      guard let chunk = try file.read(range, endingAt: size, known: nil, blocking: true) else {
        throw FileError.corrupt.readError(of: file.key)
      }
      try write.append(chunk.bytes)
    }
    let copy = try write.finish(header)
    guard try files.publish(copy, as: file.key, if: .isVersion(file.info), cancellation) else {
      throw ObjectStoreError(.busy, "another process has locked a key that is to be migrated")
    }
  }
}
