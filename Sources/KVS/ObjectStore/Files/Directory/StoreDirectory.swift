import Glibc
import Synchronization

/// The on-disk layout of the file storage backend, which all its processes share:
///
/// | path | content |
/// | --- | --- |
/// | `format` | the version of this layout; see ``StoreFormat`` |
/// | `values/` | the values; see ``ValuePath`` |
/// | `temporary/<process>/` | writes in progress, and indexes; locked for as long as the process lives |
/// | `locks/` | lock files; see ``KeyFileLocks`` |
/// | `expiring` | a marker: a value with an expiry was stored at some time |
/// | `usage` | the disk space in use, if there is a size limit; see ``UsageLedger`` |
/// | `usage-protected` | the part of it that cannot be evicted |
final class StoreDirectory: Sendable {
  let root: Descriptor
  let values: Descriptor
  let locks: Descriptor
  let temporary: Descriptor
  let path: String
  private let own = Mutex<(directory: Descriptor, name: String)?>(nil)

  /// Creates missing directories, and removes the temporary files of dead processes.
  init(_ path: String) throws(FileError) {
    self.path = path
    try Self.makeDirectories(path)
    root = try Descriptor(path, O_RDONLY | O_DIRECTORY)
    values = try Self.directory("values", in: root)
    locks = try Self.directory("locks", in: root)
    temporary = try Self.directory("temporary", in: root)
    try root.sync()
    try removeOrphanedFiles()
    // A process must be able to start on a full disk, so that clients can delete and unlock.
    do throws(FileError) {
      _ = try processDirectory()
    } catch {
      guard error.isOutOfSpace else { throw error }
    }
  }

  deinit {
    if let own = own.withLock({ $0 }) { unlinkat(temporary.rawValue, own.name, AT_REMOVEDIR) }
  }

  /// Throws `ESTALE` if `values/` has been removed or replaced, as by a restore. It would look empty.
  func checkIsInPlace() throws(FileError) {
    var named = stat()
    let opened = try values.status()
    guard fstatat(root.rawValue, "values", &named, 0) == 0, named.st_ino == opened.st_ino,
      named.st_dev == opened.st_dev
    else { throw FileError(code: ESTALE) }
  }

  /// Returns this process's directory in `temporary/`, and creates it if necessary.
  func processDirectory() throws(FileError) -> Descriptor {
    try checkIsInPlace()
    return try own.withLock { (own) throws(FileError) in
      if let own { return own.directory }
      let created = try Self.makeProcessDirectory(in: temporary)
      own = created
      return created.0
    }
  }

  /// Removes the temporary files of dead processes.
  func removeOrphanedFiles() throws(FileError) {
    for name in try DirectoryStream(temporary, ".").all() {
      // Skip directories that were just removed, and those that a live process has locked.
      guard let directory = try? Descriptor(in: temporary.rawValue, name, O_RDONLY | O_DIRECTORY),
        try directory.tryLock()
      else { continue }
      for file in try DirectoryStream(directory, ".").all() {
        _ = unlinkat(directory.rawValue, file, 0)
      }
      _ = unlinkat(temporary.rawValue, name, AT_REMOVEDIR)
    }
  }

  private static func makeProcessDirectory(in temporary: Descriptor) throws(FileError) -> (
    Descriptor, String
  ) {
    while true {
      let name = ETag.random().text
      try retryingInterrupts { mkdirat(temporary.rawValue, name, 0o700) }
      // Until the directory is locked, a starting process may remove it as orphaned.
      do throws(FileError) {
        let directory = try Descriptor(in: temporary.rawValue, name, O_RDONLY | O_DIRECTORY)
        var named = stat()
        if try directory.tryLock(), fstatat(temporary.rawValue, name, &named, 0) == 0,
          try directory.status().st_ino == named.st_ino
        {
          return (directory, name)
        }
      } catch {
        if !error.isMissing { throw error }
      }
    }
  }

  private static func directory(
    _ name: String, in root: Descriptor
  ) throws(FileError) -> Descriptor {
    try makeDirectory(name, in: root.rawValue)
    return try Descriptor(in: root.rawValue, name, O_RDONLY | O_DIRECTORY)
  }

  /// Creates a directory and its missing parents, and syncs them.
  private static func makeDirectories(_ path: String) throws(FileError) {
    let parents = ValuePath.directories(of: path).reversed().filter { !$0.isEmpty }
    var parent = path.utf8.first == UInt8(ascii: "/") ? "/" : "."
    for directory in parents + [path] {
      if try makeDirectory(directory, in: AT_FDCWD) {
        try Descriptor(parent, O_RDONLY | O_DIRECTORY).sync()
      }
      parent = directory
    }
  }

  /// Creates a directory, and returns false if it already exists.
  @discardableResult
  private static func makeDirectory(_ path: String, in parent: CInt) throws(FileError) -> Bool {
    do throws(FileError) {
      try retryingInterrupts { mkdirat(parent, path, 0o700) }
      return true
    } catch {
      // The path may be a symbolic link to a directory, or be inside a read-only directory.
      var status = stat()
      if fstatat(parent, path, &status, 0) == 0, status.st_mode & S_IFMT == S_IFDIR { return false }
      throw error
    }
  }

  private static let expiryMarker = "expiring"

  /// Whether a value with an expiry was ever stored. If not, no scan for expired values is needed.
  var hasExpiryMarker: Bool { faccessat(root.rawValue, Self.expiryMarker, F_OK, 0) == 0 }

  func markExpiring() throws(FileError) {
    _ = try Descriptor(in: root.rawValue, Self.expiryMarker, O_WRONLY | O_CREAT)
    try root.sync()
  }

  /// Returns what an event loop may do with the files.
  func access() throws(FileError) -> FileReader.Access {
    FileReader.access(toFilesLike: try Descriptor(in: locks.rawValue, "0", O_RDWR | O_CREAT))
  }
}
