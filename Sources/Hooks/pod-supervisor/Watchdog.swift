import CSupervisor
import Glibc
import GrantFile

/// A process between the supervisor and the application that enforces the kill deadline too.
///
/// The supervisor must stay dumpable, or `/proc/1/fd/1` would be inaccessible, so a debugger can
/// suspend it. The watchdog is not dumpable. Both adopt orphans and report `running`:
/// when one dies, the other can still find and kill every process of the application.
///
/// The watchdog exits with the application's exit code. It ends by a signal in any other case.
struct Watchdog {
  /// After the launch, its channel carries one byte for each signal. The watchdog ignores real
  /// signals, so that `kill -1` and `killall` in the application do not come back to it.
  private let process: WaitingChild

  var pid: pid_t { process.pid }

  /// Creates the watchdog, which waits for ``start(_:)``.
  ///
  /// Only the supervisor returns. The new processes throw if they cannot start.
  init(_ options: Options, signals: Signals) throws(Failure) {
    process = try WaitingChild { channel throws(Failure) in
      try Self.run(options, channel: channel, signals: signals)
    }
  }

  /// Starts the application, even if the watchdog was suspended during the wait.
  func start(_ launch: Launch) {
    process.start(launch)
    resume()
  }

  /// Sends a signal to the application's main process.
  func forward(_ signal: Int32) {
    send(process.channel, [UInt8(signal)], 1, Int32(MSG_NOSIGNAL))
  }

  /// Undoes a `SIGSTOP`, which the watchdog cannot ignore.
  func resume() { kill(pid, SIGCONT) }

  private static func run(
    _ options: Options, channel: Int32, signals: Signals
  ) throws(Failure) -> Never {
    guard supervisor_prctl(PR_SET_DUMPABLE, 0) == 0 else { throw .cannot("protect the watchdog") }
    try ProcessTree.adoptOrphans()
    let nested = try nestedSupervisor(options, signals)
    if nested == nil { ProcessTree.skipReservedPIDs() }
    let launch = WaitingChild.waitForLaunch(on: channel)
    // The supervisor sees for itself why the grant is gone.
    let isReported = (try? options.report(.running)) != nil
    if !isReported || (try? options.confirmGrant(in: launch.term)) == nil { raise(SIGKILL) }
    nested?.start(launch)
    let application =
      if let nested { nested.pid } else { try startApplication(options, launch, signals) }
    options.command.hideFromProcessList()
    let termination = watch(
      application, options.directory, term: launch.term, channel: channel,
      signals: signals)
    kill(-application, SIGKILL)
    ProcessTree.killAll()
    if termination == nil { raise(SIGKILL) }
    exit(termination?.exitCode ?? 1)
  }

  /// If the command is another hook's supervisor, creates that and its watchdog now, so that they
  /// get low PIDs too. It begins to wait for its own grant only after the launch.
  private static func nestedSupervisor(
    _ options: Options, _ signals: Signals
  ) throws(Failure) -> WaitingChild? {
    guard let nested = options.command.nestedSupervisor else { return nil }
    return try WaitingChild { channel throws(Failure) in
      _ = supervisor_prctl(PR_SET_PDEATHSIG, UInt(SIGKILL))
      let supervisor = try Supervisor(nested, signals: signals)
      let launch = WaitingChild.waitForLaunch(on: channel)
      launch.terminal?.acquire()
      try supervisor.run(outerFencingToken: launch.fencingToken)
    }
  }

  /// Starts the application as the leader of a session, as a container runtime does. Its process
  /// group is then orphaned, so Ctrl-Z does not suspend it.
  private static func startApplication(
    _ options: Options, _ launch: Launch, _ signals: Signals
  ) throws(Failure) -> pid_t {
    let pid = options.needsPIDNamespace ? try PIDNamespace.fork() : supervisor_fork()
    guard pid >= 0 else { throw .cannot("start the application") }
    guard pid == 0 else { return pid }
    setsid()
    launch.terminal?.acquire()
    if let token = launch.fencingToken { setenv("HIPPOCAMPUS_FENCING_TOKEN", String(token), 1) }
    // The last resort if the supervisor and the watchdog are killed together.
    _ = supervisor_prctl(PR_SET_PDEATHSIG, UInt(SIGKILL))
    signals.restore()
    throw options.command.execute()
  }

  /// Returns how the application ended, or `nil` if it must be killed.
  private static func watch(
    _ application: pid_t, _ directory: SupervisorDirectory, term: UInt64, channel: Int32,
    signals: Signals
  ) -> ProcessTree.Termination? {
    let watch = GrantWatch(directory, signals: signals)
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
      let grant = directory.grantFile.read()
      var action = fence.nextAction(grant: grant, now: now)
      if case .stop = action { action = fence.nextAction(grant: grant, now: now) }
      guard case .wait(let instant) = action else { return nil }
      supervisor_release_code_pages()
      watch.wait(orFor: [channel], until: instant)
    }
  }
}
