import CSupervisor
import Glibc
import GrantFile

/// The container's first process. It waits for the grant, starts the application through a
/// ``Watchdog``, forwards signals, and enforces the grant's deadlines.
struct Supervisor {
  private static let pollInterval = Duration.milliseconds(25)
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
    let grant = try options.reportRunning(in: waitForGrant())
    watchdog.start(
      Launch(
        term: grant.term, fencingToken: grant.fencingToken ?? outerFencingToken,
        terminal: Terminal.release()))
    let outcome = supervise(term: grant.term)
    ProcessTree.killAll()
    exit(try outcome.get())
  }

  /// Returns the term of the first valid grant. Exits on a stop signal.
  private func waitForGrant() throws(Failure) -> UInt64 {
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
      waitForInput(on: [signals.descriptor] + responder.descriptors, until: now + Self.pollInterval)
    }
  }

  /// Returns when the application has exited or must be killed.
  private func supervise(term: UInt64) -> Result<Int32, Failure> {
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
      case (.wait(let instant), nil): waitForInput(on: [signals.descriptor], until: instant)
      }
    }
  }
}

/// Waits until a descriptor is readable, or at most until an instant of `LocalGrant.now`.
func waitForInput(on descriptors: [Int32], until instant: Duration) {
  var requests = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
  let (seconds, attoseconds) = max(instant - LocalGrant.now, .zero).components
  let milliseconds = seconds * 1000 + attoseconds / 1_000_000_000_000_000 + 1
  poll(&requests, nfds_t(requests.count), Int32(milliseconds))
}
