import CSupervisor
import Glibc
import GrantFile

/// A process between the supervisor and the application that enforces the kill deadline too.
///
/// The supervisor must stay dumpable, or `/proc/1/fd/1` would be inaccessible, so a debugger can
/// suspend it. The watchdog is not dumpable. Both adopt orphans and share the `running` report:
/// when one dies, the other can still find and kill every process of the application.
///
/// The watchdog exits with the application's exit code. It ends by a signal in any other case.
struct Watchdog {
  let pid: pid_t
  /// Carries one byte for each signal. The watchdog ignores real signals, so that `kill -1` and
  /// `killall` in the application do not come back to it.
  private let channel: Int32

  /// Starts the watchdog, which starts the application.
  ///
  /// Only the supervisor returns. The two new processes throw if they cannot start.
  init(starting options: Options, term: UInt64, signals: Signals) throws(Failure) {
    var ends: [Int32] = [-1, -1]
    let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
    guard socketpair(AF_UNIX, type, 0, &ends) == 0 else { throw .cannot("create a socket pair") }
    let terminal = Terminal.release()
    pid = supervisor_fork()
    guard pid >= 0 else { throw .cannot("start the watchdog") }
    channel = ends[pid == 0 ? 1 : 0]
    close(ends[pid == 0 ? 0 : 1])
    guard pid == 0 else {
      options.command.hideFromProcessList()
      return
    }

    setsid()
    guard supervisor_prctl(PR_SET_DUMPABLE, 0) == 0 else { throw .cannot("protect the watchdog") }
    try ProcessTree.adoptOrphans()
    let application = try Self.startApplication(options, terminal, signals)
    options.command.hideFromProcessList()
    supervisor_release_code_pages()
    let termination = watch(application, options.directory.grantFile, term: term, signals: signals)
    kill(-application, SIGKILL)
    ProcessTree.killAll()
    if termination == nil { raise(SIGKILL) }
    exit(termination?.exitCode ?? 1)
  }

  /// Sends a signal to the application's main process.
  func forward(_ signal: Int32) {
    send(channel, [UInt8(signal)], 1, Int32(MSG_NOSIGNAL))
  }

  /// Undoes a `SIGSTOP`, which the watchdog cannot ignore.
  func resume() { kill(pid, SIGCONT) }

  /// Starts the application as the leader of a session, as a container runtime does. Its process
  /// group is then orphaned, so Ctrl-Z does not suspend it.
  private static func startApplication(
    _ options: Options, _ terminal: Terminal?, _ signals: Signals
  ) throws(Failure) -> pid_t {
    let pid = supervisor_fork()
    guard pid >= 0 else { throw .cannot("start the application") }
    guard pid == 0 else { return pid }
    setsid()
    terminal?.acquire()
    // The last resort if the supervisor and the watchdog are killed together.
    _ = supervisor_prctl(PR_SET_PDEATHSIG, UInt(SIGKILL))
    signals.restore()
    throw options.command.execute()
  }

  /// Returns how the application ended, or `nil` if it must be killed.
  private func watch(
    _ application: pid_t, _ storage: GrantStorage, term: UInt64, signals: Signals
  ) -> ProcessTree.Termination? {
    while true {
      _ = signals.takePending()
      if let termination = ProcessTree.reap(watching: application) { return termination }

      var signal: UInt8 = 0
      let count = read(channel, &signal, 1)
      if count == 0 || (count < 0 && errno != EAGAIN) { return nil }
      if count == 1 { ProcessTree.send(Int32(signal), to: application) }

      // The state is not kept: only the supervisor decides whether a renewal came too late.
      var fence = FenceState(term: term)
      let now = LocalGrant.now
      let grant = storage.read()
      var action = fence.nextAction(grant: grant, now: now)
      if case .stop = action { action = fence.nextAction(grant: grant, now: now) }
      guard case .wait(let instant) = action else { return nil }
      waitForInput(on: [signals.descriptor, channel], until: instant)
    }
  }
}
