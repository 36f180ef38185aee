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

  init(_ options: Options) throws(Failure) {
    self.options = options
    storage = options.directory.grantFile
    signals = try Signals()
  }

  /// Runs the application and exits with its status.
  func run() throws(Failure) -> Never {
    do throws(Failure) {
      let term = try waitForGrant()
      // The descriptor stays open until this process exits, which is after the kill.
      _ = try report(.running)
      guard let grant = validGrant, grant.term == term else {
        throw Failure.fenced(.revoked, by: options.directory)
      }
      if let token = grant.fencingToken { setenv("HIPPOCAMPUS_FENCING_TOKEN", String(token), 1) }

      try ProcessTree.adoptOrphans()
      let watchdog = try Watchdog(starting: options, term: term, signals: signals)
      let outcome = supervise(watchdog, term: term)
      ProcessTree.killAll()
      exit(try outcome.get())
    } catch {
      Log.writeTerminationMessage(error.message, to: options.terminationLog)
      throw error
    }
  }

  private var validGrant: LocalGrant? {
    storage.read().flatMap { $0.isValid(at: LocalGrant.now) ? $0 : nil }
  }

  private func report(_ state: SupervisorDirectory.State) throws(Failure) -> Int32 {
    do { return try options.directory.report(state, container: options.container) } catch {
      throw Failure(error.description)
    }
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
      if let grant = validGrant {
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
        if waitingReport == nil { waitingReport = try report(.waiting) }
        responder.serve(now: now)
      }
      waitForInput(on: [signals.descriptor] + responder.descriptors, until: now + Self.pollInterval)
    }
  }

  /// Returns when the application has exited or must be killed.
  private func supervise(_ watchdog: Watchdog, term: UInt64) -> Result<Int32, Failure> {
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
