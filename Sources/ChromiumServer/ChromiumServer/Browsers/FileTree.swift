import Glibc

/// Recursive removal of directories.
enum FileTree {
  /// Removes a path recursively, without following symbolic links. Blocks.
  ///
  /// - Returns: False if something could not be removed. A missing path counts as removed.
  @discardableResult
  static func remove(_ path: String) -> Bool { remove(path, in: AT_FDCWD) }

  private static func remove(_ name: String, in parent: Int32) -> Bool {
    if unlinkat(parent, name, 0) == 0 || errno == ENOENT { return true }
    let directory = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
    guard directory >= 0 else { return errno == ENOENT }
    // The stream takes ownership of the descriptor.
    guard let stream = fdopendir(directory) else {
      close(directory)
      return false
    }
    var isEmpty = true
    while let entry = readdir(stream) {
      let child = withUnsafeBytes(of: entry.pointee.d_name) { bytes in
        String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
      }
      if child == "." || child == ".." { continue }
      isEmpty = remove(child, in: directory) && isEmpty
    }
    closedir(stream)
    return (unlinkat(parent, name, AT_REMOVEDIR) == 0 || errno == ENOENT) && isEmpty
  }
}
