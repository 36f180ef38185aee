import Glibc

/// Collects the keys below a directory of a file store, and stops as soon as there are too many.
/// Blocks.
struct FileKeySearch {
  let files: BlockingFileStore
  let cancellation: CancellationFlag

  /// - Parameter directory: A prefix that ends with a slash.
  func collect(below directory: String, into keys: inout KeyCollector) throws(ObjectStoreError) {
    let prefix = Array(directory.utf8)
    let path = ValuePath.directory(ofKeysWith: prefix[...])
    var walk = KeyWalk(path, below: prefix, in: files.directory.values, cancellation)
    let mayExpire = files.mayExpire
    while !keys.isOverLimit, let key = try walk.next() {
      // Names alone are much faster. The first file is always read, so that a directory has keys
      // only if its listing has.
      let needsCheck = mayExpire || keys.names.isEmpty
      if needsCheck, try !isListed(key) { continue }
      keys.add(key.text)
    }
    if keys.isOverLimit { return }
    keys.names.sort { strcmp($0, $1) < 0 }
    // A file that is replaced during the walk can appear twice.
    keys.names = keys.names.reduce(into: []) { names, name in
      if names.last.map({ strcmp($0, name) }) != 0 { names.append(name) }
    }
  }

  private func isListed(_ key: ObjectKey) throws(ObjectStoreError) -> Bool {
    do throws(ObjectStoreError) {
      return try files.info(key) != nil
    } catch {
      guard error.isUnreadableValue else { throw error }
      return true
    }
  }
}
