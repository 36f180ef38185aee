/// The versions of the files that a value was made from, which show when to make it again.
///
/// A version is recorded before its file is read, so that a concurrent change is not missed.
package struct WatchedFiles: Sendable {
  /// The stamp is `nil` for a file that did not exist.
  private var versions: [(path: String, stamp: FileStamp?)]

  /// Records the current versions of files that the caller is about to read.
  package init(_ paths: [String] = []) { versions = paths.map { ($0, FileStamp($0)) } }

  /// Whether one of the files has been changed, created or removed since it was recorded.
  package var hasChanged: Bool { versions.contains { FileStamp($0.path) != $0.stamp } }

  /// Records a file's version, even if it cannot be read, and returns its contents.
  package mutating func read(_ path: String, limit: Int) throws(SmallFile.Failure) -> [UInt8] {
    versions.append((path, FileStamp(path)))
    return try SmallFile.read(path, limit: limit)
  }
}
