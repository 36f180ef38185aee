import Glibc
import NIOPosix
package import ServiceKit

/// The directory that holds browser profiles, each under `b/NAME`. The server writes nowhere else.
///
/// One server at a time locks it. It also identifies the files and processes that a killed server
/// left behind, so that the next one can remove them.
package final class DataDirectory: Sendable {
  /// The processes of all browsers in this directory.
  let tree: ProcessTree
  private let path: String
  /// Leaves room for Chromium's socket, `<TMPDIR>/org.chromium.Chromium.XXXXXX/SingletonSocket`,
  /// whose path is limited to 107 bytes (unix(7)).
  private static let maximumPathBytes = 48
  private let lock: Int32

  /// Creates the directory if necessary, and locks it.
  package init(_ path: String) throws(FatalError) {
    Self.make(path)
    guard let resolved = realpath(path, nil) else { throw Self.failure(path, "cannot be created") }
    self.path = String(cString: resolved)
    free(resolved)
    guard self.path.utf8.count <= Self.maximumPathBytes else {
      throw FatalError(
        "--data-dir: \(self.path) is too long: browsers create sockets in it, and a socket path is limited to "
          + "107 bytes, which leaves \(Self.maximumPathBytes) for the directory")
    }
    // The kernel releases the lock however this process ends. Browsers do not inherit it.
    lock = open("\(self.path)/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard lock >= 0 else { throw Self.failure(path, "cannot be written to") }
    guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
      close(lock)
      throw FatalError("--data-dir: another server uses \(path)")
    }
    // Chromium overwrites its environment, but its arguments still name the profile.
    tree = ProcessTree(
      marker: "chromium:\(self.path)", argument: "--user-data-dir=\(self.path)/b/")
  }

  deinit {
    // Unlock explicitly: a forked child may still hold the descriptor.
    flock(lock, LOCK_UN)
    close(lock)
  }

  /// Kills the processes and removes the files that previous servers left behind.
  ///
  /// - Returns: The number of processes that could not be killed.
  package func clean() async -> Int {
    let survivors = await tree.kill(within: .seconds(5))
    await removeTree("\(path)/b")
    return survivors.count
  }

  func directories(_ name: String) -> ChromiumCommand.Directories {
    ChromiumCommand.Directories(in: "\(path)/b/\(name)")
  }

  /// Creates the directories and the initial profile of one browser.
  func make(_ name: String) throws(FatalError) -> ChromiumCommand.Directories {
    let directories = directories(name)
    for directory in directories.all {
      Self.make(directory)
      guard access(directory, W_OK) == 0 else { throw Self.failure(directory, "cannot be created") }
    }
    guard ProfilePreferences.write(to: directories.profile) else {
      throw Self.failure(directories.profile, "cannot be written to")
    }
    return directories
  }

  func remove(_ name: String) async { await removeTree("\(path)/b/\(name)") }

  private func removeTree(_ path: String) async {
    // On the thread pool, because a profile can have thousands of files.
    _ = try? await NIOThreadPool.singleton.runIfActive { FileTree.remove(path) }
  }

  /// Creates a directory and its parents.
  private static func make(_ path: String) {
    var prefix = path.hasPrefix("/") ? "/" : ""
    for part in path.split(separator: "/") {
      prefix += part
      mkdir(prefix, 0o700)
      prefix += "/"
    }
  }

  private static func failure(_ path: String, _ problem: String) -> FatalError {
    let reason = String(cString: strerror(errno)).lowercased()
    return FatalError("--data-dir: \(path) \(problem): \(reason)")
  }
}
