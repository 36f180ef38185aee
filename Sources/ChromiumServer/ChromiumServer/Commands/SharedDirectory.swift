import Glibc

/// The directory in which clients may name files to upload or download.
struct SharedDirectory: Sendable {
  /// An absolute path without `..`.
  let path: String

  /// Whether a path is inside the directory, after resolving symbolic links.
  ///
  /// A link can change after the check. Give write access to the directory only to users who may
  /// read everything that this process can.
  func contains(_ other: String) -> Bool {
    guard isBelow(other, path), !other.utf8.contains(0),
      !other.split(separator: "/").contains("..")
    else { return false }
    guard let root = Self.resolve(path) else { return true }
    // For a path that does not exist yet, check its nearest existing ancestor.
    var existing = other
    while isBelow(existing, path) {
      if let resolved = Self.resolve(existing) { return isBelow(resolved, root) }
      var status = stat()
      // A dangling symbolic link.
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
