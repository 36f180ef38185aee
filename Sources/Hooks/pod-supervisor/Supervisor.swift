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
    // A Pod that could never start its application must not pass for a standby.
    if options.needsPIDNamespace { try PIDNamespace.check() }
    watchdog = try Watchdog(options, signals: signals)
    options.command.hideFromProcessList()
  }

  /// Runs the application and exits with its status.
  ///
  /// - Parameter outerFencingToken: What the application gets if this grant has no fencing token.
  func run(outerFencingToken: UInt64? = nil) throws(Failure) -> Never {
    let watch = GrantWatch(options.directory, signals: signals)
    let (term, waitingReport) = try waitForGrant(
      watch, reportsAfter: options.restartsAfterWait ? Self.restartDelay : .zero
    ) { exit(128 + $0) }
    if waitingReport != nil, options.restartsAfterWait {
      throw Failure(
        "restarting: the Pod now holds its lock or permit; postStart and probes start again",
        exitCode: SupervisorDirectory.restartExitCode)
    }
    let runningReport = try options.report(.running)
    // A sidecar that saw neither report could take the container for ended.
    if let waitingReport { close(waitingReport) }
    let grant = try options.confirmGrant(in: term)
    let sequence = InitSequence(in: options.directory)
    if options.initPosition == nil {
      do { try options.directory.runRecord.recordRun(in: term) } catch {
        throw Failure(error.description)
      }
    } else {
      sequence.setContinues(false)
    }
    watchdog.start(
      Launch(
        term: term, fencingToken: grant.fencingToken ?? outerFencingToken,
        terminal: Terminal.release()))
    var isTerminating = false
    let outcome = supervise(term: term, watch, isTerminating: &isTerminating)
    let isGone = ProcessTree.killAll()
    if case .failure(let fence) = outcome, options.waitsAfterFence, isGone, !isTerminating {
      // The next run would have to restart after its wait, which the kubelet delays. It would then also
      // delete this run's log and exit code.
      Log.write(fence.message)
      close(runningReport)
      _ = try waitForGrant(watch, reportsAfter: .zero) { _ throws(Failure) in throw fence }
    }
    if case .success(0) = outcome, options.initPosition == .followed { sequence.setContinues(true) }
    exit(try outcome.get())
  }

  /// Returns the term of the first valid grant, and the open report of the wait if hooks and probes may have
  /// seen that.
  ///
  /// - Parameters:
  ///   - delay: From then on, hooks are skipped and probes succeed without the application.
  ///   - stop: Called with the number of a stop signal.
  private func waitForGrant(
    _ watch: GrantWatch, reportsAfter delay: Duration, stop: (Int32) throws(Failure) -> Never
  ) throws(Failure) -> (term: UInt64, waitingReport: Int32?) {
    let start = LocalGrant.now
    var responder = ProbeResponder(ports: options.probePorts, userAgents: options.probeUserAgents)
    var waitingReport: Int32?
    var hasLogged = false
    defer { responder.close() }

    while true {
      for signal in signals.takePending() where signal.isStopRequest { try stop(signal.number) }
      let grant = options.validGrant
      guard options.directory.sharesLocksWithSidecar else {
        throw Failure(
          SupervisorDirectory.hiddenMessage, exitCode: SupervisorDirectory.hiddenExitCode)
      }
      if let grant { return (grant.term, waitingReport) }

      let now = LocalGrant.now
      if !hasLogged, now - start >= Self.logDelay {
        Log.write("waiting until the Pod holds its lock or permit")
        hasLogged = true
        supervisor_release_code_pages()
      }
      if now - start >= delay {
        if waitingReport == nil { waitingReport = try options.report(.waiting) }
        responder.serve(now: now)
      }
      let steps = [start + Self.logDelay, start + delay].filter { $0 > now }
      watch.wait(orFor: responder.descriptors, until: (steps + responder.deadlines).min())
    }
  }

  /// Returns when the application has exited or must be killed.
  ///
  /// - Parameter isTerminating: Set if the container gets a stop signal.
  private func supervise(term: UInt64, _ watch: GrantWatch, isTerminating: inout Bool) -> Result<
    Int32, Failure
  > {
    var fence = FenceState(term: term)
    var settling = Settling(now: LocalGrant.now)
    var settledReport: Int32?
    defer { if let settledReport { close(settledReport) } }
    while true {
      for signal in signals.takePending() {
        if [SIGTERM, options.stopSignal].contains(signal.number) { isTerminating = true }
        if signal.isAboutChild { watchdog.resume() } else { watchdog.forward(signal.number) }
      }
      let hasSettled = settling.advance(now: LocalGrant.now)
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
      case (.wait(let instant), nil):
        // Without the report, the Pod is not Ready, which is no reason to kill its application.
        if hasSettled { settledReport = try? options.report(.settled) }
        supervisor_release_code_pages()
        watch.wait(until: [instant, settling.dueAt].compactMap(\.self).min())
      }
    }
  }
}
