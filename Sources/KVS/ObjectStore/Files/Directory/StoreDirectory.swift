import Glibc

/// The directory of a file store, shared by all processes that use it:
///
/// | below it | holds |
/// | --- | --- |
/// | `values/` | the tree of ``ValuePath``s |
/// | `temporary/<process>/` | what a process is writing; it keeps a lock on it while it lives |
/// | `locks/` | files that writers lock, see ``KeyLocks`` |
/// | `expiring` | there is or was a value that expires |
/// | `usage` | the ``UsageLedger`` of a store with a size limit |
final class StoreDirectory: Sendable {
  let root: Descriptor
  let values: Descriptor
  let locks: Descriptor
  let temporary: Descriptor
  /// This process's own, which is removed again if it is empty at the end.
  let own: Descriptor
  private let ownName: String

  /// Makes what is missing, and removes what processes left that were killed.
  ///
  /// - Throws: ``FileFault``.
  init(_ path: String) throws(FileFault) {
    try Self.makeDirectories(path)
    root = try Descriptor(path, O_RDONLY | O_DIRECTORY)
    values = try Self.directory("values", in: root)
    locks = try Self.directory("locks", in: root)
    temporary = try Self.directory("temporary", in: root)
    try root.sync()
    // First, since on a full disk there may be no room for a directory before.
    try Self.removeLeftovers(in: temporary)
    (own, ownName) = try Self.makeOwn(in: temporary)
  }

  deinit { unlinkat(temporary.number, ownName, AT_REMOVEDIR) }

  /// Removes the temporary files of processes that live no more.
  ///
  /// - Throws: ``FileFault``.
  func removeLeftovers() throws(FileFault) { try Self.removeLeftovers(in: temporary) }

  private static func removeLeftovers(in temporary: Descriptor) throws(FileFault) {
    for name in try DirectoryNames(temporary, ".").all() {
      // Another process may remove it at the same time. Those in use are locked, also this one's.
      guard let directory = try? Descriptor(in: temporary.number, name, O_RDONLY | O_DIRECTORY),
        try directory.tryLock()
      else { continue }
      for file in try DirectoryNames(directory, ".").all() {
        _ = unlinkat(directory.number, file, 0)
      }
      _ = unlinkat(temporary.number, name, AT_REMOVEDIR)
    }
  }

  private static func makeOwn(in temporary: Descriptor) throws(FileFault) -> (Descriptor, String) {
    while true {
      let name = ETag.random().text
      try retryingInterrupts { mkdirat(temporary.number, name, 0o700) }
      // Until it is locked, a process that begins takes it for a leftover.
      do throws(FileFault) {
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
  ) throws(FileFault) -> Descriptor {
    try makeDirectory(name, in: root.number)
    return try Descriptor(in: root.number, name, O_RDONLY | O_DIRECTORY)
  }

  /// Makes a directory and those above it that are missing, durably.
  private static func makeDirectories(_ path: String) throws(FileFault) {
    let parents = ValuePath.directories(of: path).reversed().filter { !$0.isEmpty }
    var above = path.utf8.first == UInt8(ascii: "/") ? "/" : "."
    for directory in parents + [path] {
      if try makeDirectory(directory, in: AT_FDCWD) {
        try Descriptor(above, O_RDONLY | O_DIRECTORY).sync()
      }
      above = directory
    }
  }

  /// - Returns: whether it was not there.
  @discardableResult
  private static func makeDirectory(_ path: String, in parent: CInt) throws(FileFault) -> Bool {
    do throws(FileFault) {
      try retryingInterrupts { mkdirat(parent, path, 0o700) }
      return true
    } catch {
      // What is there may be a link to a directory, or lie in one that cannot be written.
      var status = stat()
      if fstatat(parent, path, &status, 0) == 0, status.st_mode & S_IFMT == S_IFDIR { return false }
      throw error
    }
  }

  private static let mark = "expiring"

  /// Whether a value with an expiry was ever stored. If not, no sweep needs to look at any.
  var mayHaveExpiring: Bool { faccessat(root.number, Self.mark, F_OK, 0) == 0 }

  /// - Throws: ``FileFault``.
  func markExpiring() throws(FileFault) {
    _ = try Descriptor(in: root.number, Self.mark, O_WRONLY | O_CREAT)
    try root.sync()
  }

  /// Whether the file system says which reads would wait for the disk.
  ///
  /// - Throws: ``FileFault``.
  func tellsWaiting() throws(FileFault) -> Bool {
    let name = "probe"
    defer { unlinkat(own.number, name, 0) }
    return FileReader(try Descriptor(in: own.number, name, O_RDWR | O_CREAT)).tellsWaiting
  }
}
