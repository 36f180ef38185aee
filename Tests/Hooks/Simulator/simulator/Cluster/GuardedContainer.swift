import GrantFile

/// One run of a container: a supervisor, and the application that it starts.
///
/// `FenceState` makes the decisions. The steps around them are those of `pod-supervisor`, with
/// pauses where it could be preempted.
// Confined to the scheduler's thread.
final class GuardedContainer: @unchecked Sendable {
  private enum Phase {
    case waiting, starting, running, exited
  }

  private unowned let pod: Pod
  private let volume: SharedVolume
  private let machine: Machine
  private let cluster: Cluster
  private var phase = Phase.waiting
  private var hasWaited = false
  private var fence = FenceState(term: 0)
  /// The supervisor's next step, the application's exit, and the notification of a change.
  private var timers: [Scheduler.Timer?] = [nil, nil, nil]

  init(of pod: Pod, volume: SharedVolume, on machine: Machine, in cluster: Cluster) {
    self.pod = pod
    self.volume = volume
    self.machine = machine
    self.cluster = cluster
    volume.hasWaitingReport = true
    lookForGrant()
    hasWaited = phase == .waiting
  }

  /// Stands for the supervisor's `GrantWatch`. A running supervisor can be slow to wake up.
  func grantDidChange() {
    guard phase == .running else { return lookForGrant() }
    guard timers[2] == nil else { return }
    timers[2] = cluster.world.after(.random(seconds: 0.0001...0.1)) { [self] in
      timers[2] = nil
      supervise()
    }
  }

  private func lookForGrant() {
    guard phase == .waiting, let term = pod.validGrant?.term else { return }
    volume.hasWaitingReport = false
    if hasWaited, cluster.scenario.restartsAfterWait { return exit("restarts after its wait") }
    phase = .starting
    next(after: cluster.delay(0.001...0.025)) { [self] in
      volume.hasRunningReport = true
      next(after: cluster.delay(0.0001...0.002)) { [self] in start(term: term) }
    }
  }

  private func start(term: UInt64) {
    guard let grant = pod.validGrant, grant.term == term else {
      return exit("was fenced before its start")
    }
    if volume.runs?.firstTerm == nil { volume.runs?.firstTerm = term }
    phase = .running
    cluster.invariants.didStart(pod, under: grant)
    fence = FenceState(term: term)
    supervise()
  }

  private func supervise() {
    timers[0]?.cancel()
    switch fence.nextAction(grant: volume.grant, now: machine.now) {
    case .wait(until: nil): break
    case .wait(let instant?):
      let delay = machine.schedulerMicroseconds(at: instant) - cluster.world.scheduler.microseconds
      next(after: .microseconds(delay)) { [self] in supervise() }
    case .stop:
      cluster.invariants.didFence(pod)
      terminate()
      supervise()
    case .kill(let reason):
      if !fence.isStopping { cluster.invariants.didFence(pod) }
      exit("is killed: \(reason.rawValue)")
    }
  }

  private func next(after delay: Duration, _ step: @escaping () -> Void) {
    timers[0] = cluster.world.after(delay, step)
  }

  /// Sends the stop signal, which the application may take long to obey.
  func terminate() {
    guard phase != .waiting else { return exit("stops waiting") }
    guard timers[1] == nil else { return }
    let delay = cluster.delay(0.001...0.1, probabilityOfLong: 0.5)
    timers[1] = cluster.world.after(delay) { [self] in exit("exits") }
  }

  func exit(_ how: String) {
    let last = exchange(&phase, with: .exited)
    guard last != .exited else { return }
    for timer in timers { timer?.cancel() }
    volume.hasRunningReport = false
    volume.hasWaitingReport = false
    if last == .running { cluster.invariants.didStop(pod, how) }
    pod.containerDidExit()
  }
}
