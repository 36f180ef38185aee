import CSupervisor
import Glibc
import GrantFile

/// The container's first process. It waits for the grant, starts the application through a
/// ``Watchdog``, forwards signals, and enforces the grant's deadlines.
struct Supervisor {
  /// A shorter wait is not logged.
  private static let logDelay = Duration.seconds(1)
  /// With `--after-wait restart`, a shorter wait still starts the application.
  private static let restartDelay = Duration.seconds(2)
  /// `EX_TEMPFAIL` of sysexits(3).
  private static let restartExitCode: Int32 = 75

  private let options: Options
  private let storage: GrantStorage
  private let signals: Signals
  private let watchdog: Watchdog

  /// Creates the watchdog. Probes and hooks use up PIDs during a wait, so this must come first.
  init(_ options: Options, signals: Signals) throws(Failure) {
    self.options = options
    storage = options.directory.grantFile
    self.signals = signals
    try ProcessTree.adoptOrphans()
    watchdog = try Watchdog(options, signals: signals)
    options.command.hideFromProcessList()
  }

  /// Runs the application and exits with its status.
  ///
  /// - Parameter outerFencingToken: What the application gets if this grant has no fencing token.
  func run(outerFencingToken: UInt64? = nil) throws(Failure) -> Never {
    let watch = GrantWatch(options.directory, signals: signals)
    let grant = try options.reportRunning(in: waitForGrant(watch))
    watchdog.start(
      Launch(
        term: grant.term, fencingToken: grant.fencingToken ?? outerFencingToken,
        terminal: Terminal.release()))
    let outcome = supervise(term: grant.term, watch)
    ProcessTree.killAll()
    exit(try outcome.get())
  }

  /// Returns the term of the first valid grant. Exits on a stop signal.
  private func waitForGrant(_ watch: GrantWatch) throws(Failure) -> UInt64 {
    let start = LocalGrant.now
    var responder = ProbeResponder(ports: options.probePorts, userAgents: options.probeUserAgents)
    var waitingReport: Int32?
    var hasLogged = false
    defer {
      responder.close()
      if let waitingReport { close(waitingReport) }
    }

    while true {
      for signal in signals.takePending() where signal.isStopRequest { exit(128 + signal.number) }
      if let grant = options.validGrant {
        guard options.restartsAfterWait, waitingReport != nil else { return grant.term }
        throw Failure(
          "restarting: the Pod now holds its lock or permit; postStart and probes start again",
          exitCode: Self.restartExitCode)
      }

      let now = LocalGrant.now
      if !hasLogged, now - start >= Self.logDelay {
        Log.write("waiting until the Pod holds its lock or permit")
        hasLogged = true
        supervisor_release_code_pages()
      }
      // From here on, hooks are skipped and probes succeed without the application.
      if !options.restartsAfterWait || now - start >= Self.restartDelay {
        if waitingReport == nil { waitingReport = try options.report(.waiting) }
        responder.serve(now: now)
      }
      let steps = [start + Self.logDelay, start + Self.restartDelay].filter { $0 > now }
      watch.wait(orFor: responder.descriptors, until: (steps + responder.deadlines).min())
    }
  }

  /// Returns when the application has exited or must be killed.
  private func supervise(term: UInt64, _ watch: GrantWatch) -> Result<Int32, Failure> {
    var fence = FenceState(term: term)
    supervisor_release_code_pages()
    while true {
      for signal in signals.takePending() {
        if signal.isAboutChild { watchdog.resume() } else { watchdog.forward(signal.number) }
      }
      // The grant is read after the exit is seen, so that an exit past the deadline is fenced.
      let termination = ProcessTree.reap(watching: watchdog.pid)
      let now = LocalGrant.now
      switch (fence.nextAction(grant: storage.read(), now: now), termination) {
      case (.kill(let reason), _): return .failure(.fenced(reason, by: options.directory))
      case (_, .some) where fence.isStopping:
        return .failure(.fenced(.expired, by: options.directory))
      case (_, .signaled): return .failure(.fenced(.watchdogEnded, by: options.directory))
      case (_, .exited(let code)): return .success(code)
      case (.stop, nil): watchdog.forward(options.stopSignal)
      case (.wait(let instant), nil): watch.wait(until: instant)
      }
    }
  }
}
