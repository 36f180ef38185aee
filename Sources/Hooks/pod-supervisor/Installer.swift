import Glibc
import GrantFile

/// Prepares the shared directory for the Pod's other containers.
enum Installer {
  /// Creates the state file and copies this program. An existing copy is kept: containers may be
  /// running it, and the volume is memory.
  static func install(into directory: SupervisorDirectory) throws(Failure) {
    do {
      try directory.discardEarlierBoot()
      try directory.createStateFile()
    } catch {
      throw Failure(error.description)
    }
    // Serializes concurrent installations until this process exits.
    guard flock(open(directory.path, O_RDONLY), LOCK_EX) == 0 else {
      throw .cannot("lock \(directory.path)")
    }
    guard access(directory.programPath, F_OK) != 0 else { return }

    let temporary = directory.programPath + ".new"
    let source = open("/proc/self/exe", O_RDONLY)
    guard source >= 0 else { throw .cannot("open /proc/self/exe") }
    let target = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0o755)
    guard target >= 0 else { throw .cannot("create \(temporary)") }
    // A file that is open for writing cannot be executed, so it is closed before the rename.
    guard copy(from: source, to: target), fchmod(target, 0o755) == 0, close(target) == 0,
      rename(temporary, directory.programPath) == 0
    else {
      let failure = Failure.cannot("write \(directory.programPath)")
      unlink(temporary)
      throw failure
    }
  }

  private static func copy(from source: Int32, to target: Int32) -> Bool {
    while true {
      let count = sendfile(target, source, nil, 1 << 30)
      if count <= 0 { return count == 0 }
    }
  }
}
