import GrantFile

/// Checks the safety of the applications' starts and stops. `Simulation` checks liveness.
// Confined to the scheduler's thread.
final class Invariants: @unchecked Sendable {
  /// The Pods that may still have a grant.
  var pods: [Pod] = []
  /// Whether the present faults are all of a kind that must not stop a holder.
  var protectsHolders = true
  /// The Pods whose applications run, in the order of their starts.
  private(set) var running: [Pod] = []
  private(set) var starts = 0
  private let scenario: Scenario
  private let world: World
  private var lastHolder: (pod: Pod, grant: LocalGrant)?
  /// When each Pod made its last request that the store confirmed, by name.
  private var confirmedAt: [String: Duration] = [:]

  init(_ scenario: Scenario, in world: World) {
    self.scenario = scenario
    self.world = world
  }

  func didStart(_ pod: Pod, under grant: LocalGrant) {
    let token = grant.fencingToken.map { " with fencing token \($0)" } ?? ""
    world.timeline.record("\(pod.name)/app", "starts\(token)")
    running.append(pod)
    starts += 1
    world.network.injector?.didHappen(.init(operation: "an application's start"), at: nil)
    guard scenario.kind.hook == .lock else { return checkPermits() }
    checkLock()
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
    world.network.injector?.didHappen(.init(operation: "an application's exit"), at: nil)
  }

  /// A supervisor has begun to stop its application, because the grant is gone.
  func didFence(_ pod: Pod) {
    world.timeline.record("\(pod.name)/app", "is fenced")
    if protectsHolders { world.fail("\(pod.name) is stopped, although it could reach its store") }
  }

  func didPublishGrant(_ pod: Pod) { if scenario.kind.hook == .lock { checkLock() } }

  func didConfirmPermit(of pod: Pod, sentAt: Duration) {
    confirmedAt[pod.name] = sentAt
    checkPermits()
  }

  /// A valid grant counts like a running application, because one could start at any moment.
  private func checkLock() {
    let holders =
      running + pods.filter { pod in pod.hasValidGrant && !running.contains { $0 === pod } }
    if holders.count > 1 { world.fail("\(Self.names(holders)) both hold the lock") }
  }

  /// A holder whose heartbeats have not been confirmed for a lifetime is allowed to be one too many.
  private func checkPermits() {
    let staleBefore = world.now - scenario.lifetime * 0.99
    let holders = running.filter {
      protectsHolders || confirmedAt[$0.name] ?? world.now > staleBefore
    }
    if holders.count > scenario.limit {
      world.fail("\(Self.names(holders)) run, but the limit is \(scenario.limit)")
    }
  }

  private static func names(_ pods: [Pod]) -> String { pods.map(\.name).joined(separator: " and ") }
}
