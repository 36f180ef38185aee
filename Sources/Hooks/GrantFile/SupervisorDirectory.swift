import Glibc

/// The volume that a Pod's sidecar shares with the supervisors. It contains the supervisor program,
/// the grant file, and an empty file on which supervisors report their state.
///
/// Supervisors mount the volume read-only, so they report with read locks on single bytes of that
/// file (open file description locks; see fcntl(2)). The kernel drops a lock when its holder dies.
///
/// A supervisor reports ``State/running`` and *then* reads the grant. The sidecar removes the grant
/// and *then* checks ``hasRunningApplication``. At least one of them therefore sees the other, provided that
/// both have mounted the same file system: see ``sharesLocksWithSidecar``.
package struct SupervisorDirectory: Sendable {
  /// What the supervisor of one container is doing.
  package enum State: Int64, Sendable {
    /// The application may be running.
    case running
    /// The application has not started, because there is no valid grant.
    case waiting
    /// The application has outlasted its start. This is reported in addition to ``running``.
    case settled
  }

  /// The supervisor's file name, both in the sidecar's image and in this directory.
  package static let programName = "pod-supervisor"
  /// The exit code of a container that was stopped because its lock or permit was lost.
  package static let fencedExitCode: Int32 = 42
  /// The exit code of a container that restarts after a wait: `EX_TEMPFAIL` of sysexits(3).
  package static let restartExitCode: Int32 = 75
  /// The exit code of a container that starts nothing, because its sidecar could not see it.
  package static let hiddenExitCode: Int32 = 44
  /// The termination message of that container.
  package static let hiddenMessage =
    "not started: the container runtime does not share this volume's file locks with the sidecar"
  private static let fencedMessagePrefix = "fenced: "

  /// Each state has a range of this many bytes, in which a hash of the container's name is the
  /// offset.
  private static let rangeLength: Int64 = 1 << 60
  /// `F_OFD_GETLK` and `F_OFD_SETLK`, which Glibc defines only with `_GNU_SOURCE`.
  private static let testLock: Int32 = 36
  private static let setLock: Int32 = 37

  package let path: String

  package init(path: String) { self.path = path }

  /// The path of the supervisor's executable.
  package var programPath: String { "\(path)/\(Self.programName)" }
  /// The file that the sidecar writes and the supervisors read.
  package var grantFile: GrantStorage { GrantStorage(path: "\(path)/grant") }
  /// The file in which a sidecar tells its successor what it holds. Supervisors do not read it.
  package var historyPath: String { "\(path)/history" }
  package var runRecord: RunRecord { RunRecord(path: "\(path).runs") }
  private var statePath: String { "\(path)/state" }
  private var terminationPath: String { "\(path)/terminating" }
  private var sidecarMount: Marker { Marker(directory: path, name: "sidecar-mount") }

  /// Identifies the directory in this process's kernel, whose locks belong to an inode of a file system.
  private var mountID: String? {
    var status = stat()
    return stat(path, &status) == 0 ? "\(status.st_dev):\(status.st_ino)" : nil
  }

  /// Records what the sidecar has mounted. The sidecar calls this before it writes a grant.
  ///
  /// - Throws: If the directory cannot be read or changed.
  package func recordSidecarMount() throws(GrantFileError) {
    guard let mountID else { throw GrantFileError("read", path) }
    try sidecarMount.replace(with: mountID)
  }

  /// False if the sidecar would not see this process's reports. Read it after the grant.
  ///
  /// Without its mount annotations, gVisor gives each container a file system of its own for a volume. The files
  /// are the same, but the locks are not.
  package var sharesLocksWithSidecar: Bool { sidecarMount.text.map { $0 == mountID } ?? true }

  /// Whether the sidecar's preStop hook has run. The kubelet runs it when the Pod begins to
  /// terminate, but sends SIGTERM only after the other containers have stopped.
  package var isTerminating: Bool { access(terminationPath, F_OK) == 0 }

  /// Sets ``isTerminating``.
  package func beginTermination() throws(GrantFileError) { try Self.create(terminationPath) }

  /// Clears ``isTerminating``, which is also set when the kubelet restarts only the sidecar.
  package func cancelTermination() { unlink(terminationPath) }

  /// The termination message of a fenced container. It distinguishes the container from an
  /// application that exits with the same code, and names the grant in case the Pod has several.
  package func fencedMessage(_ reason: String) -> String {
    "\(Self.fencedMessagePrefix)\(reason) (\(path))"
  }

  /// Whether a termination message says that this directory's grant was lost.
  package func isFencedMessage(_ message: String) -> Bool {
    message.hasPrefix(Self.fencedMessagePrefix) && message.hasSuffix(" (\(path))")
  }

  /// Removes the grant and the history if they are from another boot, whose clock their deadlines refer to. The
  /// volume is memory, so this matters only where something has saved or replaced it.
  ///
  /// - Throws: If the directory cannot be changed.
  package func discardEarlierBoot(than bootID: String? = Boot.currentID) throws(GrantFileError) {
    guard let bootID else { return }
    // The installer and the sidecar can start together.
    let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    defer { close(descriptor) }
    guard flock(descriptor, LOCK_EX) == 0 else { throw GrantFileError("lock", path) }
    let boot = Marker(directory: path, name: "boot")
    if let earlier = boot.text, earlier != bootID {
      try grantFile.remove()
      unlink(historyPath)
      unlink(sidecarMount.path)
      unlink(boot.path)
    }
    try boot.write(bootID)
  }

  /// Creates the state file unless it exists. It must never be replaced, which would hide its locks.
  package func createStateFile() throws(GrantFileError) { try Self.create(statePath) }

  private static func create(_ path: String) throws(GrantFileError) {
    let file = open(path, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o644)
    guard file >= 0 else { throw GrantFileError("create", path) }
    defer { close(file) }
    guard fchmod(file, 0o644) == 0 else { throw GrantFileError("set the mode of", path) }
  }

  /// Reports a container's state.
  ///
  /// - Returns: A close-on-exec file descriptor. The report lasts until all its copies are closed.
  package func report(_ state: State, container: String) throws(GrantFileError) -> Int32 {
    let file = open(statePath, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
    guard file >= 0 else { throw GrantFileError("open", statePath) }
    var lock = Self.lock(F_RDLCK, start: Self.offset(state, container), length: 1)
    guard fcntl(file, Self.setLock, &lock) == 0 else {
      let error = GrantFileError("lock", statePath)
      close(file)
      throw error
    }
    return file
  }

  /// The state of a container, or `nil` if its supervisor reports none.
  package func state(of container: String) throws(GrantFileError) -> State? {
    for state in [State.settled, .running, .waiting]
    where try isLocked(start: Self.offset(state, container), length: 1) {
      return state
    }
    return nil
  }

  /// Whether any container's application may be running. `true` if that cannot be determined.
  package var hasRunningApplication: Bool { mayHaveContainer(in: .running) }
  /// Whether any supervisor waits for a grant. `true` if that cannot be determined.
  package var hasWaitingApplication: Bool { mayHaveContainer(in: .waiting) }

  /// Like ``hasRunningApplication``, for all but the containers with these names.
  package func hasRunningApplication(besides containers: [String]) -> Bool {
    var start = State.running.rawValue * Self.rangeLength
    for end in containers.map({ Self.offset(.running, $0) }).sorted() + [start + Self.rangeLength] {
      // A length of 0 would mean all further bytes.
      if end > start, (try? isLocked(start: start, length: end - start)) ?? true { return true }
      start = end + 1
    }
    return false
  }

  private func mayHaveContainer(in state: State) -> Bool {
    (try? isLocked(start: state.rawValue * Self.rangeLength, length: Self.rangeLength)) ?? true
  }

  private func isLocked(start: Int64, length: Int64) throws(GrantFileError) -> Bool {
    let file = open(statePath, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
    guard file >= 0 else {
      if errno == ENOENT { return false }
      throw GrantFileError("open", statePath)
    }
    defer { close(file) }
    var lock = Self.lock(F_WRLCK, start: start, length: length)
    guard fcntl(file, Self.testLock, &lock) == 0 else {
      throw GrantFileError("read the locks of", statePath)
    }
    return lock.l_type != F_UNLCK
  }

  private static func lock(_ type: Int32, start: Int64, length: Int64) -> flock {
    var lock = flock()
    lock.l_type = Int16(type)
    lock.l_whence = Int16(SEEK_SET)
    lock.l_start = off_t(start)
    lock.l_len = off_t(length)
    return lock
  }

  /// Uses FNV-1a, which, unlike `Hasher`, gives the same result in every process.
  private static func offset(_ state: State, _ container: String) -> Int64 {
    let hash = container.utf8.reduce(0xcbf2_9ce4_8422_2325 as UInt64) {
      ($0 ^ UInt64($1)) &* 0x100_0000_01b3
    }
    return state.rawValue * rangeLength + Int64(hash % UInt64(rangeLength))
  }
}
