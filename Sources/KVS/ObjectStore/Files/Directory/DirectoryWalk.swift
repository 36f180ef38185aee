/// Iterates over a tree of directories in no particular order, reading each directory once. The
/// caller decides which subdirectories to enter, and can stop or pause after any name. Blocks.
struct DirectoryWalk {
  struct Directory {
    /// Relative to the root; empty for the root itself.
    let path: String
    /// The common prefix of all keys in the directory, for a caller that decodes names.
    var keyPrefix: [UInt8] = []

    func path(of name: String) -> String { path.isEmpty ? name : "\(path)/\(name)" }
  }

  /// Bounds the open directories. Deeper ones are read after these have been closed.
  private static let maximumDepth = 16

  private let root: Descriptor
  private var levels: [(directory: Directory, names: DirectoryStream)] = []
  private var deferred: [Directory]

  init(_ start: Directory, in root: Descriptor) {
    self.root = root
    deferred = [start]
  }

  /// Adds a directory to the walk. A missing one counts as empty.
  mutating func enter(_ directory: Directory) throws(ObjectStoreError) {
    guard levels.count < Self.maximumDepth else { return deferred.append(directory) }
    if let names = try DirectoryStream.open(directory.path, in: root) {
      levels.append((directory, names))
    }
  }

  /// Returns the next name and its directory. The bytes are valid only until the next call.
  mutating func next() throws(ObjectStoreError) -> (Directory, name: UnsafeRawBufferPointer)? {
    while true {
      if let level = levels.last {
        if let name = try level.names.nextName() { return (level.directory, name) }
        levels.removeLast()
      } else {
        guard let directory = deferred.popLast() else { return nil }
        try enter(directory)
      }
    }
  }
}
