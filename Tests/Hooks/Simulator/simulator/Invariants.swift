import GrantFile
import PodContract

/// Checks the safety of the applications' starts and stops. `Simulation` checks liveness.
// Confined to the scheduler's thread.
final class Invariants: @unchecked Sendable {
  /// The Pods that may still have a grant.
  var pods: [Pod] = []
  /// Whether the present faults are all of a kind that must not stop a holder.
  var protectsHolders = true
  /// Whether all sidecars reach the store and have no reason to leave the wait queue.
  var protectsWaiters = false
  /// The Pods whose applications run, in the order of their starts.
  private(set) var running: [Pod] = []
  private(set) var starts = 0
  private let scenario: Scenario
  private let world: World
  /// The names of the running Pods that the controller can never have seen without a lock, because their
  /// applications started before their nodes were first unreachable.
  private var blameless: Set<String> = []
  private var suspectedNodes: Set<String> = []
  private var lastHolder: (pod: Pod, grant: LocalGrant)?
  /// Each Pod's last confirmed permit, and until when the store must keep it, by the Pod's name.
  private var permits: [String: (token: Token, validUntil: Duration)] = [:]
  /// When each Job was last submitted or resumed, or its application has last stopped, by the Job's name.
  private var idleSince: [String: Duration] = [:]

  init(_ scenario: Scenario, in world: World) {
    self.scenario = scenario
    self.world = world
  }

  func didStart(_ pod: Pod, under grant: LocalGrant) {
    let token = grant.fencingToken.map { " with fencing token \($0)" } ?? ""
    world.timeline.record("\(pod.name)/app", "starts\(token)")
    running.append(pod)
    starts += 1
    if let node = pod.node, !suspectedNodes.contains(node.name) { blameless.insert(pod.name) }
    world.network.injector?.didHappen(.applicationStart, at: nil)
    guard scenario.kind.hook == .lock else { return checkPermits() }
    checkLock()
    if pod.hasData, let other = lastHolder?.pod, other !== pod {
      world.fail("\(pod.name) starts on data from before the run of \(other.name)")
    }
    pod.hasData = scenario.scratch != .none
    defer { lastHolder = (pod, grant) }
    guard let (previous, earlier) = lastHolder, let old = earlier.fencingToken else { return }
    let isSameTerm = previous === pod && earlier.term == grant.term
    if grant.fencingToken ?? 0 < (isSameTerm ? old : old + 1) {
      world.fail("\(pod.name) starts\(token), after \(previous.name) had \(old)")
    }
  }

  func didStop(_ pod: Pod, _ how: String) {
    world.timeline.record("\(pod.name)/app", how)
    running.removeAll { $0 === pod }
    blameless.remove(pod.name)
    if let job = pod.job { beginStartTimeout(of: job) }
  }

  func beginStartTimeout(of job: String) { idleSince[job] = world.now }

  func didBecomeUnreachable(_ node: Machine) { suspectedNodes.insert(node.name) }

  /// Call this when no earlier suspicion can still have an effect.
  func forgetSuspicions() { suspectedNodes = [] }

  /// A Pod that gets the lock just after the controller has read the store may be evicted. Others may not.
  func didEvict(_ name: String) {
    world.timeline.record(name, "is evicted by the controller")
    if protectsWaiters {
      return world.fail("\(name) is evicted, although only its kubelet is down")
    }
    guard running.contains(where: { $0.name == name && $0.validGrant != nil }),
      protectsHolders || blameless.contains(name)
    else { return }
    world.fail("\(name) is evicted, although it runs and still renews its lock")
  }

  /// A supervisor has begun to stop its application, because the grant is gone.
  func didFence(_ pod: Pod) {
    world.timeline.record("\(pod.name)/app", "is fenced")
    guard protectsHolders, !pod.isOverdue else { return }
    world.fail("\(pod.name) is stopped, although it could reach its store")
  }

  /// A Pod gives up its lock or permit only if it cannot run, should have ended, or belongs to a Job that has
  /// run nothing for its start timeout.
  func didTake(_ branch: Branch, in process: SimulatedProcess) {
    guard let pod = pods.first(where: { $0.sidecar === process }) else { return }
    let hasBeenSuspected = suspectedNodes.contains(process.machine.name)
    // Kubernetes reports the end of a run in whole seconds.
    let idleTime = pod.job.flatMap { idleSince[$0] }.map { world.now - $0 + .seconds(1) }
    let hasTimedOut = idleTime ?? .zero >= JobController.startTimeout
    let wasUnable = pod.cannotRun || !pod.isActive || hasBeenSuspected || hasTimedOut
    if branch == .gaveWay, running.contains(where: { $0 === pod }) {
      world.fail("\(pod.name) gives way while its application runs")
    } else if branch == .gaveWay, !wasUnable {
      world.fail("\(pod.name) gives way, although it only starts slowly on a healthy node")
    } else if branch == .outdated, !pod.hasData {
      world.fail("\(pod.name) is outdated, although it has kept nothing")
    } else if branch == .stoppedWhenOverdue, !pod.isOverdue {
      world.fail("\(pod.name) stops, although it is not past its deletion deadline")
    }
  }

  func didPublishGrant(_ pod: Pod) { if scenario.kind.hook == .lock { checkLock() } }

  func didDenyLock(_ token: Token, to pod: Pod) {
    guard pod.validGrant?.term == UInt64(token.publicID, radix: 16) else { return }
    world.fail("the store denies \(pod.name) its lock, whose grant is still valid")
  }

  /// Another Pod can get the lock from now on.
  func didEndLock(_ token: Token) {
    let term = UInt64(token.publicID, radix: 16)
    for pod in pods where pod.hasValidGrant && pod.validGrant?.term == term {
      world.fail("\(pod.name) can overlap with a successor, because it has lost a valid lock")
    }
  }

  func didObserve(_ observation: ObservedPermitStore.Observation, of pod: Pod) {
    switch observation {
    case .confirmed(let token, let sentAt):
      permits[pod.name] = (token, sentAt + scenario.lifetime * 0.99)
      checkPermits()
    case .lost(let token):
      guard let permit = permits[pod.name], permit.token == token, world.now < permit.validUntil,
        pod.validGrant != nil
      else { return }
      world.fail("the store denies \(pod.name) its permit, which has not expired")
    case .queued:
      if pod.validGrant != nil { world.fail("\(pod.name) may run, but waits for a permit") }
    }
  }

  /// A valid grant counts like a running application, because one could start at any moment.
  private func checkLock() {
    let holders =
      running + pods.filter { pod in pod.hasValidGrant && !running.contains { $0 === pod } }
    if holders.count > 1 { world.fail("\(Self.names(holders)) both hold the lock") }
  }

  /// A holder whose heartbeats have not been confirmed for a lifetime is allowed to be one too
  /// many.
  private func checkPermits() {
    let holders = running.filter { pod in
      protectsHolders || permits[pod.name].map { world.now < $0.validUntil } ?? true
    }
    if holders.count > scenario.limit {
      world.fail("\(Self.names(holders)) run, but the limit is \(scenario.limit)")
    }
  }

  private static func names(_ pods: [Pod]) -> String { pods.map(\.name).joined(separator: " and ") }
}
