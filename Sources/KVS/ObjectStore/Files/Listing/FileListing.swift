/// Builds one page of a key listing by walking a file store's directories in key order. Blocks.
struct FileListing {
  private struct Level {
    var cursor: DirectoryCursor
    /// Nil for a directory that is scanned.
    var index: DirectoryIndex?
  }

  private let files: BlockingFileStore
  private let cancellation: CancellationFlag
  private let prefix: [UInt8]
  private var builder: ListPageBuilder
  private let batchSize: Int
  /// The stack of directories that the walk is in.
  private var levels: [Level] = []
  /// Why some of the listed values cannot be read.
  private(set) var errors: [ObjectStoreError] = []

  init(_ files: BlockingFileStore, _ request: ListRequest, _ cancellation: CancellationFlag) {
    self.files = files
    self.cancellation = cancellation
    prefix = Array(request.prefix.utf8)
    builder = ListPageBuilder(request)
    // One more than a page, so that a directory is usually scanned only once.
    batchSize = min(max(request.limit, 64), ListRequest.maximumLimit) + 1
  }

  mutating func page() throws(ObjectStoreError) -> ListPage {
    // Start in the deepest directory that contains all keys with the prefix.
    let common = prefix.lastIndex(of: UInt8(ascii: "/")).map { prefix[...$0] } ?? []
    try enter(ValuePath.directory(ofKeysWith: common), below: Array(common))
    while let child = try nextChild() {
      if let object = try visit(child), !builder.add(object) { break }
    }
    return builder.page
  }

  /// Returns the value that stands for an entry in the page, or else enters its subdirectory.
  private mutating func visit(_ child: DirectoryEntry) throws(ObjectStoreError) -> ListedObject? {
    if child.kind == .value {
      guard let key = try? ObjectKey(child.keyPrefix) else { return nil }
      return try object(key)
    }
    let parent = levels.last?.cursor.path ?? ""
    let path = parent.isEmpty ? child.name : "\(parent)/\(child.name)"
    guard builder.groups(keysWith: child.keyPrefix) else {
      try enter(path, below: child.keyPrefix)
      return nil
    }
    // Any value shows that the common prefix exists.
    var keys = KeyWalk(path, below: child.keyPrefix, in: files.directory.values, cancellation)
    while let key = try keys.next() {
      if let object = try object(key) { return object }
    }
    return nil
  }

  private mutating func enter(_ path: String, below prefix: [UInt8]) throws(ObjectStoreError) {
    let cursor = DirectoryCursor(path, below: prefix, size: batchSize)
    var level = Level(cursor: cursor, index: files.indexes.existing(path))
    if try !read(&level, maximumNames: files.indexes.limits.scannedNames) {
      level.index = files.indexes.build(path, cancellation)
      try read(&level)
    }
    levels.append(level)
  }

  /// Returns the next entry that may contribute to the page.
  private mutating func nextChild() throws(ObjectStoreError) -> DirectoryEntry? {
    while var level = levels.popLast() {
      try cancellation.check()
      if let child = level.cursor.next() {
        levels.append(level)
        // A common prefix may have advanced the position since the batch was read.
        if isIncluded(child.kind, child.keyPrefix) { return child }
      } else if level.cursor.hasMore {
        try read(&level)
        levels.append(level)
      }
    }
    return nil
  }

  /// Reads a directory's next batch. Returns false if that takes a scan of over `maximumNames`.
  @discardableResult
  private func read(_ level: inout Level, maximumNames: Int = .max) throws(ObjectStoreError) -> Bool
  {
    guard let index = level.index else {
      return try level.cursor.read(
        from: files.directory.values, cancellation, maximumNames: maximumNames
      ) { isIncluded($0, $1) }
    }
    let position = builder.position.lowerBound
    do throws(ObjectStoreError) {
      try level.cursor.read(
        from: index, startingAt: position.precedes(prefix) ? prefix : position, keysWith: prefix)
    } catch {
      files.indexes.removeAll()
      throw error
    }
    return true
  }

  private func isIncluded(_ kind: FileName.Kind, _ keyPrefix: [UInt8]) -> Bool {
    switch kind {
    case .value: keyPrefix.starts(with: prefix) && builder.position.isBefore(keyPrefix)
    case .directory, .continuation:
      (keyPrefix.starts(with: prefix) || prefix.starts(with: keyPrefix))
        && builder.position.mayBeBefore(keysWith: keyPrefix)
    }
  }

  /// Returns nil if the value was deleted or has expired.
  private mutating func object(_ key: ObjectKey) throws(ObjectStoreError) -> ListedObject? {
    do throws(ObjectStoreError) {
      return try files.info(key).map { ListedObject(key, $0) }
    } catch {
      guard error.isUnreadableValue else { throw error }
      errors.append(error)
      return ListedObject(key, .unreadable)
    }
  }
}
