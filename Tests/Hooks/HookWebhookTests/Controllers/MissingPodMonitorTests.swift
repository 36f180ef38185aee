import JSON
import PodContract
import PodInjection
import Synchronization
import TestSupport
import Testing

@testable import HookWebhook
@testable import Kubernetes

@Suite struct MissingPodMonitorTests {
  private static let identity = WatchedPods.identity
  private static let controller = ControllerReference("ReplicaSet/web-1", in: "demo")
  private static let key = NamespacedKey(namespace: "demo", key: "k")

  private let time = ManualTime(unixSeconds: 0)

  private func monitor(isHeldElsewhere: Bool = false, replicas: @escaping @Sendable () -> Int)
    -> MissingPodMonitor
  {
    MissingPodMonitor(Self.identity, time: time) { _ in
      let annotations: JSONValue = [
        Self.identity.guardAnnotation: "true", Self.identity.keyAnnotation: "k",
      ]
      let object: JSONValue = [
        "metadata": ["namespace": "demo", "name": "web-1"],
        "spec": ["replicas": 1, "template": ["metadata": ["annotations": annotations]]],
        "status": ["replicas": .number(String(replicas()))],
      ]
      return try PodController(
        kind: "ReplicaSet", decoding: JSONDocument(parsing: object.encoded).root)
    } isHeldElsewhere: { _ in
      isHeldElsewhere
    }
  }

  private func check(_ monitor: MissingPodMonitor) async -> [KeyGauges.Series: Int] {
    time.advance(by: .seconds(20))
    return await monitor.check()
  }

  @Test func invalidAnnotationsAreReportedUnderTheirKeyUntilThePodExists() async {
    let replicas = Atomic(0)
    let monitor = monitor { replicas.load(ordering: .relaxed) }
    monitor.follow(Self.controller, key: nil, outcome: .invalidExpiration)
    #expect(await monitor.check() == [:])
    #expect(await check(monitor) == [.init(Self.key, outcome: "invalid_expiration"): 1])
    replicas.store(1, ordering: .relaxed)
    #expect(await check(monitor) == [:])
  }

  @Test func aSearchKeepsTheLastOutcome() async {
    let monitor = monitor { 0 }
    monitor.follow(Self.controller, key: Self.key, outcome: .cannotFence)
    monitor.follow(Self.controller, key: Self.key, outcome: nil)
    #expect(await check(monitor) == [.init(Self.key, outcome: "cannot_fence"): 1])
  }

  @Test func noPodIsMissedWhileAnotherClusterHoldsTheKey() async {
    let monitor = monitor(isHeldElsewhere: true) { 0 }
    monitor.follow(Self.controller, key: Self.key, outcome: .taken)
    #expect(await check(monitor) == [:])
  }
}
