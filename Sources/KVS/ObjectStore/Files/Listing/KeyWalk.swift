/// Iterates over the keys below a directory in no particular order, including expired ones. The
/// first key of a large directory costs no more than that of a small one. Blocks.
struct KeyWalk {
  private let cancellation: CancellationFlag
  private var walk: DirectoryWalk
  private var scratch: [UInt8] = []

  /// - Parameter prefix: The common prefix of all keys in the directory.
  init(
    _ path: String, below prefix: [UInt8], in root: Descriptor, _ cancellation: CancellationFlag
  ) {
    self.cancellation = cancellation
    walk = DirectoryWalk(.init(path: path, keyPrefix: prefix), in: root)
  }

  mutating func next() throws(ObjectStoreError) -> ObjectKey? {
    while let (directory, name) = try walk.next() {
      try cancellation.check()
      switch DirectoryEntry.kind(of: name, below: directory.keyPrefix, &scratch) {
      case .value: if let key = try? ObjectKey(scratch) { return key }
      case .directory, .continuation:
        let path = directory.path(of: String(decoding: name, as: UTF8.self))
        try walk.enter(.init(path: path, keyPrefix: scratch))
      case nil: break
      }
    }
    return nil
  }
}
