import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct UnguardedHoldersTests {
  private static let identity = WatchedPods.identity
  private static let key = NamespacedKey(namespace: "demo", key: "k")
  private static let guarded: JSONValue = [
    identity.guardAnnotation: "true", identity.keyAnnotation: "k",
  ]
  private var state = ClusterState()

  init() { state.setLeader(since: .zero) }

  private var holders: [String] {
    state.unguardedHolders(of: Self.key).counts.map { "\($0.kind)/\($0.name) \($1)" }.sorted()
  }

  private static func pod(
    _ name: String, of owner: String?, in namespace: String = "demo", annotations: JSONValue = [:]
  ) throws -> UnguardedPodIndex.Pod {
    var metadata: JSONValue = [
      "namespace": .string(namespace), "name": .string(name), "uid": .string(name),
      "annotations": annotations,
    ]
    if let owner = owner.map({ WorkloadReference($0, in: namespace) }) {
      metadata["ownerReferences"] = [
        ["kind": .string(owner.kind), "name": .string(owner.name), "controller": true]
      ]
      if owner.name == "web-5d4f" { metadata["labels"] = ["pod-template-hash": "5d4f"] }
    }
    let object: JSONValue = ["metadata": metadata]
    return .init(try JSONDocument(parsing: object.encoded).root, of: identity)
  }

  private mutating func set(
    _ kind: BuiltInKind, _ name: String, in namespace: String = "demo",
    annotations: JSONValue = guarded, isDeleted: Bool = false
  ) throws {
    let spec: JSONValue = ["template": ["metadata": ["annotations": annotations]]]
    let object: JSONValue = [
      "metadata": ["namespace": .string(namespace), "name": .string(name), "uid": .string(name)],
      "spec": kind == .cronJob ? ["jobTemplate": ["spec": spec]] : spec,
    ]
    let root = try JSONDocument(parsing: object.encoded).root
    state.setRequest(
      try GuardRequest(root, kind: kind, of: Self.identity), uid: name, isDeleted: isDeleted)
  }

  /// A workload, the controller of one of its Pods, and that of another workload's Pod.
  static let kinds: [(BuiltInKind, String, String, String)] = [
    (.deployment, "web", "ReplicaSet/web-5d4f", "ReplicaSet/web-bare"),
    (.statefulSet, "db", "StatefulSet/db", "DaemonSet/db"),
    (.daemonSet, "agent", "DaemonSet/agent", "DaemonSet/agent-2"),
    (.replicaSet, "web-a", "ReplicaSet/web-a", "ReplicaSet/web-b"),
    (.replicationController, "old", "ReplicationController/old", "StatefulSet/old"),
    (.cronJob, "report", "Job/report-29979370", "Job/report-2"),
  ]

  @Test(arguments: kinds)
  mutating func aPodCountsWhileItsWorkloadsTemplateHasTheKey(
    kind: BuiltInKind, name: String, controller: String, other: String
  ) throws {
    let pod = try Self.pod("a", of: controller)
    state.apply(.upserted(pod), now: .zero)
    state.apply(.upserted(try Self.pod("b", of: other)), now: .zero)
    #expect(holders == [])
    try set(kind, name)
    #expect(holders == ["\(kind.rawValue)/\(name) 1"])
    #expect(state.takeChangedKeys() == [Self.key])
    state.apply(.deleted(pod), now: .zero)
    #expect(holders == [])
    #expect(state.takeChangedKeys() == [Self.key])
    state.apply(.upserted(pod), now: .zero)
    try set(kind, name, annotations: [:])
    #expect(holders == [])
  }

  @Test(arguments: kinds)
  mutating func theSuccessorOfSuchAPodGoesBeforeTheQueue(
    kind: BuiltInKind, name: String, controller: String, other: String
  ) throws {
    try set(kind, name)
    for pod in [try Self.pod("a", of: controller), try Self.pod("b", of: other)] {
      state.apply(.upserted(pod), now: .zero)
      state.apply(.deleted(pod), now: .zero)
    }
    let view = state.takeView(of: Self.key, resource: .lock, nodeCount: 1, now: .zero)
    #expect(
      view.lostHolders.map(\.podUID) == ([.deployment, .statefulSet].contains(kind) ? ["a"] : []))
  }

  @Test mutating func aDeletedWorkloadsPodCountsUntilItIsGone() throws {
    let pod = try Self.pod("a", of: "StatefulSet/db")
    state.apply(.upserted(pod), now: .zero)
    try set(.statefulSet, "db", isDeleted: true)
    #expect(holders == ["StatefulSet/db 1"])
    state.apply(.deleted(pod), now: .zero)
    state.apply(.upserted(try Self.pod("b", of: "StatefulSet/db")), now: .zero)
    #expect(holders == [])
  }

  @Test mutating func aPodFromBeforeTheInstallationCountsOnce() throws {
    state.apply(.upserted(try Self.pod("bare", of: nil, annotations: Self.guarded)), now: .zero)
    state.apply(
      .upserted(try Self.pod("a", of: "ReplicaSet/web-5d4f", annotations: Self.guarded)), now: .zero
    )
    try set(.deployment, "web")
    #expect(holders == ["Deployment/web 1", "Pod/bare 1"])
  }

  @Test(arguments: [("True", 1), ("false", 0)])
  mutating func aPodWithAWrongOptInCountsUnlessItOptsOut(optIn: String, count: Int) throws {
    var annotations = Self.guarded
    annotations[Self.identity.guardAnnotation] = .string(optIn)
    state.apply(
      .upserted(try Self.pod("a", of: "StatefulSet/db", annotations: annotations)), now: .zero)
    try set(.statefulSet, "db", annotations: annotations)
    #expect(holders.count == count)
  }

  @Test(arguments: [("old", 1), ("k", 0)])
  mutating func aPodThatHasItsWorkloadsEarlierKeyCounts(key: String, count: Int) throws {
    try set(.statefulSet, "db")
    let pod = try ManagedPod.running(owner: "StatefulSet/db") {
      $0["metadata"]?["annotations"]?[Self.identity.keyAnnotation] = .string(key)
    }
    state.apply(.updated(.init(pod), old: nil), isWatched: true, now: .zero)
    #expect(holders.count == count)
    _ = state.takeChangedKeys()
    state.apply(.deleted(.init(pod)), isWatched: true, now: .zero)
    #expect(holders == [])
    #expect(state.takeChangedKeys().contains(Self.key))
    let view = state.takeView(of: Self.key, resource: .lock, nodeCount: 1, now: .zero)
    #expect(view.lostHolders.map(\.workload.name) == ["db"])
  }

  @Test mutating func anotherNamespacesPodCountsOnlyForASharedKeyAndIsNotNamed() throws {
    state.apply(.upserted(try Self.pod("a", of: "StatefulSet/secret", in: "guest")), now: .zero)
    try set(.statefulSet, "secret", in: "guest")
    #expect(holders == [])
    state.setLimits(KeyLimits(aliases: [NamespacedKey(namespace: "guest", key: "k"): Self.key]))
    #expect(holders == ["StatefulSet/secret 1"])
    #expect(!state.unguardedHolders(of: Self.key).explanation(for: "demo").contains("secret"))
  }

  @Test(arguments: [
    (identity.keyAnnotation, true), (identity.guardAnnotation, true), ("exactly-one-pod", true),
    ("example.com/Exactly-One-Pod", true), ("exactly-one-pod-hook.kaidotio.github.com/key", true),
    ("v." + identity.guardAnnotation, false), ("v." + identity.keyAnnotation, false),
    ("key", false),
    ("at-least-semaphore-pod-hook.kaidotio.github.io/key", false), (identity.holderLabel, false),
    ("", false),
  ])
  func theKeyAndTheOptInAreRecognized(name: String, isRecognized: Bool) {
    #expect(Self.identity.namesGuard(name) == isRecognized)
  }
}
