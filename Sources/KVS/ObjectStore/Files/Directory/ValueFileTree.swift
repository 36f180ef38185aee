import Glibc

/// Durably places and removes the files in which values are stored. All methods block.
///
/// Any process may remove an empty directory at any time, so a writer recreates missing directories
/// and retries. A new directory is durable only once its parent is synced. The process that synced
/// the parent sets the directory's sticky bit, because others can see the directory before that.
struct ValueFileTree: Sendable {
  private static let maximumAttempts = 1000

  /// The `values/` directory.
  let root: Descriptor

  /// Renames a file to `path`, replacing any file there. Readers see it immediately, but it is
  /// durable only after ``sync(_:)``. After an error, the file has not moved.
  func place(_ name: String, in directory: Descriptor, at path: ValuePath) throws(FileError) {
    do throws(FileError) {
      try rename(name, in: directory, to: path)
    } catch {
      // Remove the directories that were created for it.
      prune(path.directories)
      throw error
    }
  }

  private func rename(
    _ name: String, in directory: Descriptor, to path: ValuePath
  ) throws(FileError) {
    // A retry fails only if another process has just removed one of the directories.
    for attempt in 0... {
      do throws(FileError) {
        try retryingInterrupts { renameat(directory.rawValue, name, root.rawValue, path.text) }
        return
      } catch {
        if attempt == Self.maximumAttempts { throw error }
        if error.code == EISDIR { try removeEmptyDirectory(at: path) }
        if error.code != ENOENT, error.code != EISDIR { throw error }
      }
      // Give up if the source file is what is missing.
      try retryingInterrupts { faccessat(directory.rawValue, name, F_OK, 0) }
      for directory in path.directories.reversed() { try makeDirectory(directory) }
    }
  }

  /// Removes a file if it exists, and the directories that this leaves empty.
  func remove(_ path: ValuePath) throws(FileError) {
    do throws(FileError) {
      try retryingInterrupts { unlinkat(root.rawValue, path.text, 0) }
    } catch {
      if error.code == EISDIR {
        try removeEmptyDirectory(at: path)
      } else if !error.isMissing {
        throw error
      } else if PathObstacle(at: path.text, isDirectory: false, in: root) != nil {
        // The value would return with its directory.
        throw FileError(code: ENOTDIR)
      }
    }
    prune(path.directories)
  }

  /// Removes a directory that another tool has put in the place of a value's file.
  private func removeEmptyDirectory(at path: ValuePath) throws(FileError) {
    try retryingInterrupts { unlinkat(root.rawValue, path.text, AT_REMOVEDIR) }
  }

  /// Removes directories, given deepest first, up to the first that is not empty.
  func prune(_ directories: [String]) {
    for directory in directories {
      let isGone = unlinkat(root.rawValue, directory, AT_REMOVEDIR) == 0 || errno == ENOENT
      if !isGone { return }
    }
  }

  /// Makes the creation or removal of a file durable.
  func sync(_ path: ValuePath) throws(FileError) {
    let directories = path.directories
    var hasSynced = false
    for (index, name) in directories.enumerated() {
      // If the directory has been removed, its parent is synced instead.
      guard let directory = try openIfExists(name) else { continue }
      if !hasSynced { try directory.sync() }
      hasSynced = true
      let mode = try directory.status().st_mode
      if mode & S_ISVTX != 0 { continue }
      let parent = index + 1 < directories.count ? try openIfExists(directories[index + 1]) : root
      try parent?.sync()
      // Use the descriptor, because the name may have been reused. If this is not permitted, the
      // next write syncs the parent again.
      _ = fchmod(directory.rawValue, mode & 0o7777 | S_ISVTX)
    }
    if !hasSynced { try root.sync() }
  }

  private func openIfExists(_ directory: String) throws(FileError) -> Descriptor? {
    do throws(FileError) {
      return try Descriptor(in: root.rawValue, directory, O_RDONLY | O_DIRECTORY)
    } catch {
      if error.isMissing { return nil }
      throw error
    }
  }

  private func makeDirectory(_ directory: String) throws(FileError) {
    do throws(FileError) {
      try retryingInterrupts { mkdirat(root.rawValue, directory, 0o700) }
    } catch {
      // The parent may have been removed again. The caller's next attempt recreates it.
      if error.code != EEXIST && error.code != ENOENT { throw error }
    }
  }
}
