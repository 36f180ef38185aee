package import Core

/// The versions of the files that a value was made from, which show when to make it again.
///
/// A version is recorded before its file is read, so that a concurrent change is not missed.
package struct WatchedFiles: Sendable {
  private static let diskGuard = DiskGuard()

  /// The stamp is `nil` for a file that did not exist.
  private var versions: [(path: String, stamp: FileStamp?)]

  /// Records the current versions of files that the caller is about to read.
  package init(_ paths: [String] = []) { versions = paths.map { ($0, Self.stamp(of: $0) ?? nil) } }

  /// Whether one of the files has been changed, created or removed since it was recorded. One
  /// whose disk hangs has not.
  package var hasChanged: Bool {
    versions.contains { version in
      guard let stamp = Self.stamp(of: version.path) else { return false }
      return stamp != version.stamp
    }
  }

  /// Records a file's version, even if it cannot be read, and returns its contents.
  package mutating func read(_ path: String, limit: Int) throws(SmallFile.Failure) -> [UInt8] {
    versions.append((path, Self.stamp(of: path) ?? nil))
    do throws(SmallFile.Failure) {
      return try SmallFile.read(path, limit: limit)
    } catch {
      if error.isTemporary { versions[versions.count - 1].stamp = nil }
      throw error
    }
  }

  /// The outer nil means that the disk hangs.
  private static func stamp(of path: String) -> FileStamp?? {
    diskGuard.run(path) { FileStamp(path) }
  }
}
