/// Reads a directory of stored values in the order of the keys that its file names encode, one
/// batch at a time.
///
/// A directory may not fit in memory, so it is scanned again for each batch.
struct DirectoryCursor {
  let path: String
  /// The common prefix of all keys in the directory.
  let prefix: [UInt8]
  /// The maximum number of entries in a batch.
  private let size: Int
  private var children: [DirectoryEntry] = []
  private var nextIndex = 0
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

  /// Reads the next batch of entries that satisfy `isIncluded`. A missing directory counts as
  /// empty.
  mutating func read(
    from root: Descriptor, _ cancellation: CancellationFlag,
    isIncluded: (FileName.Kind, _ keyPrefix: [UInt8]) -> Bool
  ) throws(ObjectStoreError) {
    let last = children.last?.sortKey
    // Entries from this sort key on cannot be in the batch.
    var bound: [UInt8]?
    var found: [DirectoryEntry] = []
    var scratch: [UInt8] = []
    children = []
    nextIndex = 0
    hasMore = false
    try DirectoryStream.forEach(in: root, path) { name throws(ObjectStoreError) in
      try cancellation.check()
      guard let kind = DirectoryEntry.kind(of: name, below: prefix, &scratch),
        isIncluded(kind, scratch)
      else { return }
      if last != nil || bound != nil {
        let sortKey = DirectoryEntry.sortKey(kind, scratch)
        if let last, !last.lexicographicallyPrecedes(sortKey) { return }
        if let bound, !sortKey.lexicographicallyPrecedes(bound) { return }
      }
      found.append(DirectoryEntry(name, kind, scratch))
      if found.count == 2 * size {
        Self.sort(&found)
        found.removeLast(size)
        bound = found.last?.sortKey
        hasMore = true
      }
    }
    Self.sort(&found)
    if found.count > size {
      found.removeLast(found.count - size)
      hasMore = true
    }
    children = found
  }

  private static func sort(_ children: inout [DirectoryEntry]) {
    children.sort { $0.sortKey.lexicographicallyPrecedes($1.sortKey) }
  }
}

/// An entry in a directory of values: a value's file or a subdirectory.
struct DirectoryEntry: Sendable {
  let name: String
  let kind: FileName.Kind
  /// The key of a value, or the common prefix of all keys in a subdirectory.
  let keyPrefix: [UInt8]
  /// Orders the entries of a directory by their keys. The key ranges of entries never overlap.
  let sortKey: [UInt8]

  /// Decodes a file name and returns its kind, or nil if no key maps to it.
  ///
  /// - Parameters:
  ///   - prefix: The common prefix of all keys in the directory.
  ///   - scratch: A reusable buffer, which receives the entry's key prefix.
  static func kind(
    of name: UnsafeRawBufferPointer, below prefix: [UInt8], _ scratch: inout [UInt8]
  ) -> FileName.Kind? {
    scratch.removeAll(keepingCapacity: true)
    scratch.append(contentsOf: prefix)
    let kind = FileName.decode(name, to: &scratch)
    if kind == .directory { scratch.append(UInt8(ascii: "/")) }
    return kind
  }

  /// - Parameter keyPrefix: The buffer that ``kind(of:below:_:)`` has filled.
  init(_ name: UnsafeRawBufferPointer, _ kind: FileName.Kind, _ keyPrefix: [UInt8]) {
    self.name = String(decoding: name, as: UTF8.self)
    self.kind = kind
    self.keyPrefix = keyPrefix
    sortKey = Self.sortKey(kind, keyPrefix)
  }

  static func sortKey(_ kind: FileName.Kind, _ keyPrefix: [UInt8]) -> [UInt8] {
    switch kind {
    case .value, .directory: keyPrefix
    // The next byte of these keys sorts either before or after the slash.
    case .continuation(low: true): keyPrefix + [0]
    case .continuation(low: false): keyPrefix + [UInt8(ascii: "/") + 1]
    }
  }
}
