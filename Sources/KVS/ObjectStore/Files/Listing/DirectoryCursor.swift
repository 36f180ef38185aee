/// Reads a directory of stored values in the order of the keys that its file names encode, one
/// batch at a time.
///
/// A directory may not fit in memory. Each batch comes from its ``DirectoryIndex``, or else from
/// another scan.
struct DirectoryCursor {
  let path: String
  /// The common prefix of all keys in the directory.
  let prefix: [UInt8]
  /// The maximum number of entries in a batch of a scan.
  private let size: Int
  private var children: [DirectoryEntry] = []
  private var nextIndex = 0
  /// The first block of the directory's index that has not been read.
  private var nextBlock = 0
  private(set) var hasMore = false

  /// - Parameter path: Relative to `values/`; empty for that directory itself.
  init(_ path: String, below prefix: [UInt8], size: Int) {
    self.size = size
    self.path = path
    self.prefix = prefix
  }

  /// Returns the next entry of the current batch.
  mutating func next() -> DirectoryEntry? {
    guard nextIndex < children.count else { return nil }
    defer { nextIndex += 1 }
    return children[nextIndex]
  }

  /// Scans for the next batch of entries that satisfy `isIncluded`. A missing directory counts as
  /// empty.
  ///
  /// - Returns: False, without a batch, if the directory has more than `maximumNames` names.
  @discardableResult
  mutating func read(
    from root: Descriptor, _ cancellation: CancellationFlag, maximumNames: Int = .max,
    isIncluded: (FileName.Kind, _ keyPrefix: [UInt8]) -> Bool
  ) throws(ObjectStoreError) -> Bool {
    let last = children.last?.sortKey
    // Entries from this sort key on cannot be in the batch.
    var bound: [UInt8]?
    var found: [DirectoryEntry] = []
    var scratch: [UInt8] = []
    var count = 0
    begin([], hasMore: false)
    let names = try DirectoryStream.open(path, in: root)
    while let name = try names?.nextName() {
      try cancellation.check()
      count += 1
      if count > maximumNames { return false }
      guard let kind = DirectoryEntry.kind(of: name, below: prefix, &scratch),
        isIncluded(kind, scratch)
      else { continue }
      let sortKey = DirectoryEntry.sortKey(kind, scratch)
      if let last, !last.precedes(sortKey) { continue }
      if let bound, !sortKey.precedes(bound) { continue }
      found.append(DirectoryEntry(String(decoding: name, as: UTF8.self), kind, scratch))
      if found.count == 2 * size {
        DirectoryEntry.sort(&found)
        found.removeLast(size)
        bound = found.last?.sortKey
      }
    }
    DirectoryEntry.sort(&found)
    begin(Array(found.prefix(size)), hasMore: bound != nil || found.count > size)
    return true
  }

  /// Reads the next batch from the directory's index. It can have entries outside the bounds.
  ///
  /// - Parameters:
  ///   - start: No key before these bytes is needed.
  ///   - wanted: Only keys with this prefix are needed.
  mutating func read(
    from index: DirectoryIndex, startingAt start: [UInt8], keysWith wanted: [UInt8]
  ) throws(ObjectStoreError) {
    var bound: [UInt8] = []
    if start.starts(with: prefix) {
      bound = DirectoryEntry.sortKey(ofEntryWith: start.dropFirst(prefix.count))
    } else if prefix.precedes(start) {
      return begin([], hasMore: false)
    }
    let block = max(nextBlock, index.block(for: bound))
    nextBlock = block + 1
    let entries = try index.entries(in: block).drop { $0.sortKey.precedes(bound) }
    let following = index.firstKey(of: nextBlock).map { prefix + $0 }
    let mayHaveMore = following.map { $0.precedes(wanted) || $0.starts(with: wanted) } ?? false
    let batch = entries.map { DirectoryEntry($0.name, $0.kind, prefix + $0.keyPrefix) }
    begin(batch, hasMore: mayHaveMore)
  }

  private mutating func begin(_ batch: [DirectoryEntry], hasMore: Bool) {
    children = batch
    nextIndex = 0
    self.hasMore = hasMore
  }
}
