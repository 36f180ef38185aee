/// The first children of a directory behind a position, in order. A directory may have more than
/// there is memory for: it is read again for the next ones.
struct DirectoryPage {
  let path: String
  /// What all keys of the directory begin with.
  let prefix: [UInt8]
  /// The most children that are kept.
  private let size: Int
  private var children: [DirectoryChild] = []
  private var nextIndex = 0
  private(set) var hasMore = false

  /// - Parameters:
  ///   - path: empty for the topmost.
  ///   - prefix: what all keys of the directory begin with.
  ///   - size: the most children that are kept.
  init(_ path: String, below prefix: [UInt8], size: Int) {
    self.size = size
    self.path = path
    self.prefix = prefix
  }

  /// The next child of those that were read.
  mutating func next() -> DirectoryChild? {
    guard nextIndex < children.count else { return nil }
    defer { nextIndex += 1 }
    return children[nextIndex]
  }

  /// Reads the children behind those that ``next()`` gave, as far as they are wanted. A directory
  /// that is gone has none.
  mutating func read(
    from root: Descriptor, _ cancellation: CancellationFlag,
    wanted: (FileName.Kind, _ keyPrefix: [UInt8]) -> Bool
  ) throws(ObjectStoreError) {
    let last = children.last?.sortKey
    // Beyond this rank nothing fits in any more.
    var bound: [UInt8]?
    var found: [DirectoryChild] = []
    var scratch: [UInt8] = []
    children = []
    nextIndex = 0
    hasMore = false
    try DirectoryStream.forEach(in: root, path) { name throws(ObjectStoreError) in
      try cancellation.check()
      guard let kind = DirectoryChild.kind(of: name, below: prefix, &scratch),
        wanted(kind, scratch)
      else { return }
      if last != nil || bound != nil {
        let sortKey = DirectoryChild.sortKey(kind, scratch)
        if let last, !last.lexicographicallyPrecedes(sortKey) { return }
        if let bound, !sortKey.lexicographicallyPrecedes(bound) { return }
      }
      found.append(DirectoryChild(name, kind, scratch))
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

  private static func sort(_ children: inout [DirectoryChild]) {
    children.sort { $0.sortKey.lexicographicallyPrecedes($1.sortKey) }
  }
}

/// What stands in a directory of values: one of them, or a directory with more.
struct DirectoryChild: Sendable {
  let name: String
  let kind: FileName.Kind
  /// The key of a value; what all keys below a directory begin with.
  let keyPrefix: [UInt8]
  /// Puts the children of a directory in the order of their keys, none of which lie between two
  /// below another child.
  let sortKey: [UInt8]

  /// - Parameters:
  ///   - prefix: what all keys of the directory begin with.
  ///   - scratch: memory to work in.
  /// - Returns: what the name means for keys; nil if it means nothing.
  static func kind(
    of name: UnsafeRawBufferPointer, below prefix: [UInt8], _ scratch: inout [UInt8]
  ) -> FileName.Kind? {
    scratch.removeAll(keepingCapacity: true)
    scratch.append(contentsOf: prefix)
    let kind = FileName.decode(name, to: &scratch)
    if kind == .directory { scratch.append(UInt8(ascii: "/")) }
    return kind
  }

  /// - Parameter beginning: as ``kind(of:below:_:)`` leaves it.
  init(_ name: UnsafeRawBufferPointer, _ kind: FileName.Kind, _ keyPrefix: [UInt8]) {
    self.name = String(decoding: name, as: UTF8.self)
    self.kind = kind
    self.keyPrefix = keyPrefix
    sortKey = Self.sortKey(kind, keyPrefix)
  }

  static func sortKey(_ kind: FileName.Kind, _ keyPrefix: [UInt8]) -> [UInt8] {
    switch kind {
    case .value, .directory: keyPrefix
    // Its keys go on with a byte before the slash, or after.
    case .continuation(low: true): keyPrefix + [0]
    case .continuation(low: false): keyPrefix + [UInt8(ascii: "/") + 1]
    }
  }
}
