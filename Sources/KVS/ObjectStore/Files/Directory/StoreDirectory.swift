import Glibc

/// The directory of a file store, shared by all processes that use it:
///
/// | below it | holds |
/// | --- | --- |
/// | `values/` | the tree of ``ValuePath``s |
/// | `temporary/<process>/` | what a process is writing; it keeps a lock on it while it lives |
/// | `locks/` | files that writers lock, see ``KeyFileLocks`` |
/// | `expiring` | there is or was a value that expires |
/// | `usage` | the ``UsageLedger`` of a store with a size limit |
final class StoreDirectory: Sendable {
  let root: Descriptor
  let values: Descriptor
  let locks: Descriptor
  let temporary: Descriptor
  /// This process's own, which is removed again if it is empty at the end.
  let processDirectory: Descriptor
  private let processDirectoryName: String

  /// Makes what is missing, and removes what processes left that were killed.
  ///
  /// - Throws: ``FileError``.
  init(_ path: String) throws(FileError) {
    try Self.makeDirectories(path)
    root = try Descriptor(path, O_RDONLY | O_DIRECTORY)
    values = try Self.directory("values", in: root)
    locks = try Self.directory("locks", in: root)
    temporary = try Self.directory("temporary", in: root)
    try root.sync()
    // First, since on a full disk there may be no room for a directory before.
    try Self.removeOrphanedFiles(in: temporary)
    (processDirectory, processDirectoryName) = try Self.makeProcessDirectory(in: temporary)
  }

  deinit { unlinkat(temporary.number, processDirectoryName, AT_REMOVEDIR) }

  /// Removes the temporary files of processes that live no more.
  ///
  /// - Throws: ``FileError``.
  func removeOrphanedFiles() throws(FileError) { try Self.removeOrphanedFiles(in: temporary) }

  private static func removeOrphanedFiles(in temporary: Descriptor) throws(FileError) {
    for name in try DirectoryStream(temporary, ".").all() {
      // Another process may remove it at the same time. Those in use are locked, also this one's.
      guard let directory = try? Descriptor(in: temporary.number, name, O_RDONLY | O_DIRECTORY),
        try directory.tryLock()
      else { continue }
      for file in try DirectoryStream(directory, ".").all() {
        _ = unlinkat(directory.number, file, 0)
      }
      _ = unlinkat(temporary.number, name, AT_REMOVEDIR)
    }
  }

  private static func makeProcessDirectory(in temporary: Descriptor) throws(FileError) -> (
    Descriptor, String
  ) {
    while true {
      let name = ETag.random().text
      try retryingInterrupts { mkdirat(temporary.number, name, 0o700) }
      // Until it is locked, a process that begins takes it for a leftover.
      do throws(FileError) {
        let directory = try Descriptor(in: temporary.number, name, O_RDONLY | O_DIRECTORY)
        var named = stat()
        if try directory.tryLock(), fstatat(temporary.number, name, &named, 0) == 0,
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
    try makeDirectory(name, in: root.number)
    return try Descriptor(in: root.number, name, O_RDONLY | O_DIRECTORY)
  }

  /// Makes a directory and those above it that are missing, durably.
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

  /// - Returns: whether it was not there.
  @discardableResult
  private static func makeDirectory(_ path: String, in parent: CInt) throws(FileError) -> Bool {
    do throws(FileError) {
      try retryingInterrupts { mkdirat(parent, path, 0o700) }
      return true
    } catch {
      // What is there may be a link to a directory, or lie in one that cannot be written.
      var status = stat()
      if fstatat(parent, path, &status, 0) == 0, status.st_mode & S_IFMT == S_IFDIR { return false }
      throw error
    }
  }

  private static let expiryMarker = "expiring"

  /// Whether a value with an expiry was ever stored. If not, no sweep needs to look at any.
  var hasExpiryMarker: Bool { faccessat(root.number, Self.expiryMarker, F_OK, 0) == 0 }

  /// - Throws: ``FileError``.
  func markExpiring() throws(FileError) {
    _ = try Descriptor(in: root.number, Self.expiryMarker, O_WRONLY | O_CREAT)
    try root.sync()
  }

  /// Whether the file system says which reads would wait for the disk.
  ///
  /// - Throws: ``FileError``.
  func supportsNonblockingReads() throws(FileError) -> Bool {
    let name = "probe"
    defer { unlinkat(processDirectory.number, name, 0) }
    return FileReader(try Descriptor(in: processDirectory.number, name, O_RDWR | O_CREAT))
      .supportsNonblockingReads
  }
}
