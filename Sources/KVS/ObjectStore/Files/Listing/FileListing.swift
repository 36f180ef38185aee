/// Builds one page of a key listing by walking a file store's directories in key order. Blocks.
struct FileListing {
  private let files: BlockingFileStore
  private let cancellation: CancellationFlag
  private let prefix: [UInt8]
  private var builder: ListPageBuilder
  private let batchSize: Int
  /// The stack of directories that the walk is in.
  private var levels: [DirectoryCursor] = []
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
      if child.kind != .value {
        let path = levels.last.map(\.path) ?? ""
        try enter(path.isEmpty ? child.name : "\(path)/\(child.name)", below: child.keyPrefix)
      } else if let object = try object(child) {
        guard builder.add(object) else { break }
      }
    }
    return builder.page
  }

  private mutating func enter(_ path: String, below prefix: [UInt8]) throws(ObjectStoreError) {
    var level = DirectoryCursor(path, below: prefix, size: batchSize)
    try read(&level)
    levels.append(level)
  }

  /// Returns the next entry that may contribute to the page.
  private mutating func nextChild() throws(ObjectStoreError) -> DirectoryEntry? {
    while var level = levels.popLast() {
      try cancellation.check()
      if let child = level.next() {
        levels.append(level)
        // A common prefix may have advanced the position since the batch was read.
        if isIncluded(child.kind, child.keyPrefix) { return child }
      } else if level.hasMore {
        try read(&level)
        levels.append(level)
      }
    }
    return nil
  }

  private func read(_ level: inout DirectoryCursor) throws(ObjectStoreError) {
    try level.read(from: files.directory.values, cancellation) { isIncluded($0, $1) }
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
  private mutating func object(_ child: DirectoryEntry) throws(ObjectStoreError) -> ListedObject? {
    let key: ObjectKey
    do { key = try ObjectKey(child.keyPrefix) } catch { return nil }
    do throws(ObjectStoreError) {
      return try files.info(key).map { ListedObject(key, $0) }
    } catch {
      guard error.isUnreadableValue else { throw error }
      errors.append(error)
      return ListedObject(key, .unreadable)
    }
  }
}
