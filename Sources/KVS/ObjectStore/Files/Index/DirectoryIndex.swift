/// The entries of one large directory in key order, with keys relative to that directory.
///
/// The entries are in a temporary file. Memory holds only the first key of each block, and the
/// changes since the directory was read.
struct DirectoryIndex: Sendable {
  struct Limits: Sendable {
    /// A directory with up to this many names is scanned for each page instead.
    var scannedNames = 2048
    /// The number of entries that are sorted in memory at a time.
    var runLength = 16_384
    /// The number of entries that are read at a time.
    var blockLength = 128
    /// The most indexes of a store. Each has two open files.
    var indexes = 32
    /// The most changes that the indexes of a store hold in memory together.
    var changes = 32_768
  }

  struct Change: Sendable {
    let entry: DirectoryEntry
    let exists: Bool
  }

  private let file: EntryFile
  /// The latest change of each name, by block.
  private var changes: [Int: [String: Change]] = [:]

  /// Reads a directory once, and orders its entries with an external merge sort. Blocks.
  init(
    of directory: Descriptor, in store: StoreDirectory, _ limits: Limits,
    _ cancellation: CancellationFlag
  ) throws(ObjectStoreError) {
    var runs = try EntryFile(in: store, blockLength: limits.blockLength)
    var run: [DirectoryEntry] = []
    try DirectoryStream.forEach(in: directory, "") { name throws(ObjectStoreError) in
      try cancellation.check()
      if let entry = DirectoryEntry(relative: name) { run.append(entry) }
      guard run.count == limits.runLength else { return }
      DirectoryEntry.sort(&run)
      try runs.append(run[...])
      run = []
    }
    DirectoryEntry.sort(&run)
    try runs.append(run[...])
    run = []
    var merged = try EntryFile(in: store, blockLength: limits.blockLength)
    try Self.merge(runs, into: &merged, limits.runLength / limits.blockLength, cancellation)
    file = merged
  }

  /// Reads the blocks of all runs in the order of their first keys, `count` at a time. What sorts
  /// before the next unread block is final, and at most one block of each run remains.
  private static func merge(
    _ runs: EntryFile, into merged: inout EntryFile, _ count: Int, _ cancellation: CancellationFlag
  ) throws(ObjectStoreError) {
    var unread = runs.blocks.sorted { $0.firstKey.precedes($1.firstKey) }[...]
    var pending: [DirectoryEntry] = []
    while !unread.isEmpty {
      try cancellation.check()
      for block in unread.prefix(count) { pending += try runs.entries(in: block) }
      unread = unread.dropFirst(count)
      DirectoryEntry.sort(&pending)
      let next = unread.first?.firstKey
      let complete = pending.prefix { entry in next.map { entry.sortKey.precedes($0) } ?? true }
      try merged.append(complete)
      pending = Array(pending[complete.endIndex...])
    }
  }

  mutating func apply(_ change: Change) {
    let block = block(for: change.entry.sortKey)
    changes[block, default: [:]][change.entry.name] = change
  }

  /// Returns the block in which a sort key belongs. Even an empty index has a block 0.
  func block(for sortKey: [UInt8]) -> Int {
    var range = 0..<max(1, file.blocks.count)
    while range.count > 1 {
      let middle = range.lowerBound + range.count / 2
      let isBefore = sortKey.precedes(file.blocks[middle].firstKey)
      range = isBefore ? range.lowerBound..<middle : middle..<range.upperBound
    }
    return range.lowerBound
  }

  /// Returns the sort key at which a block begins, or nil beyond the last block.
  func firstKey(of block: Int) -> [UInt8]? {
    block < file.blocks.count ? file.blocks[block].firstKey : nil
  }

  /// Returns the current entries of a block, in order. Blocks.
  func entries(in block: Int) throws(ObjectStoreError) -> [DirectoryEntry] {
    var entries = block < file.blocks.count ? try file.entries(in: file.blocks[block]) : []
    guard let changes = changes[block] else { return entries }
    entries.removeAll { changes[$0.name] != nil }
    entries += changes.values.filter(\.exists).map(\.entry)
    DirectoryEntry.sort(&entries)
    return entries
  }
}
