import Coordination
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct ReplacementsTests {
  /// A change of a holder's successor, as the leader sees it.
  enum Step: CaseIterable { case acquires, isReportedReady, isDeleted }

  /// The store, the kubelet and the API server report independently.
  @Test(arguments: [
    [Step.acquires, .isReportedReady, .isDeleted], [.acquires, .isDeleted, .isReportedReady],
    [.acquires, .isDeleted], [.isDeleted, .acquires, .isReportedReady],
    [.isReportedReady, .acquires, .isDeleted], [.isReportedReady, .isDeleted], [.isDeleted],
  ])
  func aKeyWaitsForTheSuccessorOfASuccessor(steps: [Step]) throws {
    let key = RuleRunner<QueueRule>.key
    var state = ClusterState()
    var replacements = Replacements()
    func decide(held: [String]) throws {
      var view = state.takeView(of: key, resource: .lock, nodeCount: 1, now: .zero)
      view.workloads = try Deployments.rollout(replicas: 1, pods: 1)
      replacements.update(KeyRecord(held: held), view)
    }
    state.setLeader(since: .zero)
    var pod = try ManagedPod.running("old")
    state.apply(.updated(.init(pod), old: nil), isWatched: true, now: .zero)
    state.apply(.deleted(.init(pod)), isWatched: true, now: .zero)
    for count in 0...steps.count {
      let done = steps.prefix(count)
      pod = try .running(
        "new", holds: done.contains(.isReportedReady), isBeingDeleted: done.contains(.isDeleted))
      state.apply(.updated(.init(pod), old: nil), isWatched: true, now: .zero)
      try decide(held: done.contains(.acquires) ? ["new"] : [])
    }
    state.apply(.deleted(.init(pod)), isWatched: true, now: .zero)
    try decide(held: [])
    #expect(replacements.reservedCount == 1)
  }

  @Test(arguments: [false, true])
  func aKeyWaitsForTheFallbackOfAReleaseUnlessThatHasCrashedToo(hasCrashed: Bool) throws {
    var view = KeyView(key: RuleRunner<QueueRule>.key, resource: .lock, now: .zero)
    view.workloads = try Deployments.rollout(replicas: 1, pods: 2)
    view.pods = try [
      .ofRevision(1, "old", hasCrashed: hasCrashed),
      .ofRevision(2, "new", condition: .withdrawn, hasCrashed: true),
    ]
    var replacements = Replacements()
    replacements.update(KeyRecord(held: []), view)
    #expect(replacements.reservedCount == (hasCrashed ? 0 : 1))
    view.now = .seconds(300)
    replacements.update(KeyRecord(held: []), view)
    #expect(replacements.reservedCount == 0)
  }
}
