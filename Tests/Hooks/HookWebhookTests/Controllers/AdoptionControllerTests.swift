import JSON
import Kubernetes
import Logging
import PodContract
import Synchronization
import TestSupport
import Testing

@testable import HookWebhook

@Suite struct AdoptionControllerTests {
  /// What the API server has, and what the controller has asked of it.
  private final class Cluster: Sendable {
    let time = ManualTime(unixSeconds: 0)
    let unguarded = Mutex<[KubernetesPod]>([])
    let ended = Mutex<[String]>([])
    let listCount = Mutex(0)

    func makeController() -> AdoptionController {
      AdoptionController(
        effects: .init(
          findUnguarded: { _ in
            self.listCount.withLock { $0 += 1 }
            return self.unguarded.withLock { $0 }
          }, endDeferral: { pod in self.ended.withLock { $0.append(pod.reference.name) } },
          report: { _, _ in }), time: time, logger: Logger(label: "test"))
    }

    func setUnguarded(_ count: Int, application: WatchedPods.Report = .running) throws {
      let pods = try (0..<count).map { try WatchedPods.pod("old-\($0)", application: application) }
      unguarded.withLock { $0 = pods }
    }
  }

  private let cluster = Cluster()

  private func pod(
    _ name: String, isDeferred: Bool = true, length: Int = 1, owner: String = "web-1",
    restartPolicy: String = "Always"
  ) throws -> ManagedPod {
    let identity = WatchedPods.identity
    let settings = SidecarSettings(
      key: NamespacedKey(namespace: "demo", key: "k"), token: Token("t"),
      terms: .permit(PermitTerms(length: length)))
    return try WatchedPods.managed(
      WatchedPods.pod(name, isReady: !isDeferred) { pod in
        if isDeferred { pod["metadata"]?["labels"]?[identity.conditionLabel] = "deferred" }
        pod["metadata"]?["ownerReferences"] = [
          ["kind": "ReplicaSet", "name": .string(owner), "controller": true]
        ]
        pod["spec"]?["restartPolicy"] = .string(restartPolicy)
        let arguments = JSONValue.array(settings.containerArguments.map(JSONValue.string))
        pod["spec"]?["initContainers"] = [
          ["name": .string(identity.containerName), "args": arguments]
        ]
      })
  }

  @Test func allStandbysWaitForTheLastUnguardedPod() async throws {
    let controller = cluster.makeController()
    let pods = try [pod("a"), pod("b")]
    try cluster.setUnguarded(1)
    await controller.check(pods)
    #expect(cluster.ended.withLock { $0 } == [])
    try cluster.setUnguarded(0)
    await controller.check(pods)
    #expect(cluster.ended.withLock { $0 } == ["a", "b"])
  }

  @Test func aLateWatchGivesTheRoomToNoOtherPod() async throws {
    let controller = cluster.makeController()
    try cluster.setUnguarded(2)
    await controller.check(try [pod("b", length: 3)])
    await controller.check(try [pod("a", length: 3), pod("b", length: 3)])
    await controller.check(try [pod("a", length: 3), pod("b", isDeferred: false, length: 3)])
    #expect(cluster.ended.withLock { $0 } == ["b", "b"])
  }

  @Test(arguments: [("Always", []), ("Never", ["a"])] as [(String, [String])])
  func onlyAPermanentHolderOfAnotherWorkloadTakesUpRoom(restartPolicy: String, ended: [String])
    async throws
  {
    try cluster.setUnguarded(1)
    let other = try pod(
      "other", isDeferred: false, length: 2, owner: "api-1", restartPolicy: restartPolicy)
    await cluster.makeController().check([try pod("a", length: 2), other])
    #expect(cluster.ended.withLock { $0 } == ended)
  }

  @Test func aKeyIsServedOnlyWhileAnUnguardedApplicationRuns() async throws {
    let controller = cluster.makeController()
    let waiting = try pod("a")
    try cluster.setUnguarded(1)
    await controller.check([waiting])
    #expect(controller.servedKeys == [waiting.key])
    try cluster.setUnguarded(1, application: .crashing)
    await controller.check([waiting])
    #expect(controller.servedKeys == [])
  }

  @Test func aStuckRolloutIsListedEveryFifteenSeconds() async throws {
    let controller = cluster.makeController()
    let pods = [try pod("a")]
    try cluster.setUnguarded(1)
    await controller.check(pods)
    cluster.time.advance(by: .seconds(600))
    for _ in 1...60 {
      await controller.check(pods)
      cluster.time.advance(by: .seconds(1))
    }
    #expect(cluster.listCount.withLock { $0 } == 1 + 4)
  }
}
