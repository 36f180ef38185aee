import Glibc

/// What stands in the place of a value's file or of a directory, and makes a path look missing.
enum PathObstacle: CustomStringConvertible {
  case brokenLink(String)
  case notADirectory(String)

  /// Files that NFS, FUSE, macOS, Windows and Git put into any directory.
  private static let systemFilePrefixes = [".nfs", ".fuse_hidden", "._"]
  private static let systemFiles: Set = [".DS_Store", "Thumbs.db", "desktop.ini", ".gitkeep"]

  /// Returns nil if a path that could not be opened is simply missing.
  ///
  /// - Parameters:
  ///   - path: Relative to `root`.
  ///   - isDirectory: Whether the path itself should be a directory, as its parents should.
  init?(at path: String, isDirectory: Bool, in root: Descriptor) {
    var status = stat()
    let deepest = ([path] + ValuePath.directories(of: path)).first {
      fstatat(root.rawValue, $0, &status, AT_SYMLINK_NOFOLLOW) == 0
    }
    guard let name = deepest else { return nil }
    if status.st_mode & S_IFMT == S_IFLNK, fstatat(root.rawValue, name, &status, 0) != 0 {
      self = .brokenLink(name)
      return
    }
    let needsDirectory = isDirectory || name != path
    guard needsDirectory, status.st_mode & S_IFMT != S_IFDIR else { return nil }
    let fileName = name.split(separator: "/").last ?? ""
    let hasSystemPrefix = Self.systemFilePrefixes.contains { fileName.hasPrefix($0) }
    if hasSystemPrefix || Self.systemFiles.contains(String(fileName)) { return nil }
    self = .notADirectory(name)
  }

  var description: String {
    switch self {
    case .brokenLink(let name): "values/\(name) is a link without a target: restore or remove it"
    case .notADirectory(let name): "values/\(name) is not a directory: restore or remove it"
    }
  }
}
