import Glibc
import NIOPosix
package import ServiceKit

/// Where browsers live: the only place that is written to.
///
/// One server at a time owns it. What an earlier one has left behind when it was killed, files and
/// processes, is found by it and removed.
package final class DataDirectory: Sendable {
  /// All browsers of whoever owns the directory.
  let tree: ProcessTree
  private let path: String
  /// Chromium's socket, `<TMPDIR>/org.chromium.Chromium.XXXXXX/SingletonSocket`, has a name of 107
  /// bytes at the most (unix(7)).
  private static let maximumPathBytes = 48
  private let lock: Int32

  /// Makes the directory if there is none, and takes it.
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
    // Given back when this process ends, however it does; not inherited by browsers.
    lock = open("\(self.path)/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard lock >= 0 else { throw Self.failure(path, "cannot be written to") }
    guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
      close(lock)
      throw FatalError("--data-dir: another server uses \(path)")
    }
    // Browsers write over their environments, but say the folders of their profiles.
    tree = ProcessTree(
      marker: "chromium:\(self.path)", argument: "--user-data-dir=\(self.path)/b/")
  }

  deinit {
    // Also for children that have not yet closed what they were born with.
    flock(lock, LOCK_UN)
    close(lock)
  }

  /// Removes what earlier owners have left.
  ///
  /// - Returns: how many processes it could not kill.
  package func clean() async -> Int {
    let survivors = await tree.kill(within: .seconds(5))
    await removeTree("\(path)/b")
    return survivors.count
  }

  func directories(_ name: String) -> ChromiumCommand.Directories {
    ChromiumCommand.Directories(in: "\(path)/b/\(name)")
  }

  /// A new directory for one browser, with its places in it.
  func make(_ name: String) throws(FatalError) -> ChromiumCommand.Directories {
    let directories = directories(name)
    for place in directories.all {
      Self.make(place)
      guard access(place, W_OK) == 0 else { throw Self.failure(place, "cannot be created") }
    }
    guard ProfilePreferences.write(to: directories.profile) else {
      throw Self.failure(directories.profile, "cannot be written to")
    }
    return directories
  }

  func remove(_ name: String) async { await removeTree("\(path)/b/\(name)") }

  private func removeTree(_ path: String) async {
    // Threads for what blocks: there are profiles with thousands of files.
    _ = try? await NIOThreadPool.singleton.runIfActive { FileTree.remove(path) }
  }

  /// Also those above it.
  private static func make(_ path: String) {
    var prefix = path.hasPrefix("/") ? "/" : ""
    for part in path.split(separator: "/") {
      prefix += part
      mkdir(prefix, 0o700)
      prefix += "/"
    }
  }

  private static func failure(_ path: String, _ what: String) -> FatalError {
    let reason = String(cString: strerror(errno)).lowercased()
    return FatalError("--data-dir: \(path) \(what): \(reason)")
  }
}
