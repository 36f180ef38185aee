import Glibc

/// The directory in which clients may name files.
struct SharedDirectory: Sendable {
  /// Absolute, without `..`.
  let path: String

  /// Whether a path leads into it, and links on the way do not lead out again.
  ///
  /// Who can write into the directory can change a link after it was looked at: give it to nobody who
  /// may not read what this process may read.
  func contains(_ other: String) -> Bool {
    guard isBelow(other, path), !other.utf8.contains(0),
      !other.split(separator: "/").contains("..")
    else { return false }
    guard let root = Self.resolve(path) else { return true }
    // What is to be made yet is where its parent is.
    var existing = other
    while isBelow(existing, path) {
      if let resolved = Self.resolve(existing) { return isBelow(resolved, root) }
      var status = stat()
      // A link to what is not there yet.
      if lstat(existing, &status) == 0 { return false }
      guard let slash = existing.lastIndex(of: "/") else { return false }
      existing = String(existing[..<slash])
    }
    return true
  }

  private func isBelow(_ path: String, _ directory: String) -> Bool {
    path == directory || path.hasPrefix(directory + "/")
  }

  private static func resolve(_ path: String) -> String? {
    guard let resolved = realpath(path, nil) else { return nil }
    defer { free(resolved) }
    return String(cString: resolved)
  }
}
