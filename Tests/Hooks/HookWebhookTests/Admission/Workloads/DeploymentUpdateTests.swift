import Core
import JSON
import JSONPatchSupport
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookWebhook

@Suite("Rollouts: updates that add, remove or change the guard")
struct DeploymentUpdateTests {
  /// A stored Deployment, whose updates pass through the webhook.
  private struct Stored {
    var fixture = AdmissionFixture()
    var object: JSONValue

    init(_ template: JSONValue) {
      let spec: JSONValue = ["replicas": 1, "strategy": rolling, "template": template]
      object = ["metadata": [:], "spec": spec]
      finishRollout()
    }

    var strategy: JSONValue? { object["spec"]?["strategy"] }
    var saved: String? { object.annotation(fixture.identity.savedStrategyAnnotation) }

    /// Returns the refusal, if there is one.
    @discardableResult
    mutating func update(
      to template: JSONValue? = nil, kind: WorkloadKind = .deployment,
      edit: (inout JSONValue) -> Void = { _ in }
    ) async throws -> String? {
      var new = object
      if let template { new["spec"]?["template"] = template }
      edit(&new)
      let request = try Reviews.request(
        Reviews.creation(
          of: new, ["operation": "UPDATE", "oldObject": object, "options": ["fieldManager": "me"]]))
      let response = await WorkloadAdmission(pods: fixture.hook)
        .review(request, kind: kind, deadline: fixture.time.now + .seconds(4))
      if let denial = response.denial { return denial.message }
      object =
        try response.patch.map { try JSONPatch.apply(JSONValue(parsing: $0), to: new) } ?? new
      object["status"] = ["replicas": 1]
      return nil
    }

    mutating func finishRollout() { object["status"] = ["replicas": 1, "updatedReplicas": 1] }
  }

  private static let rolling: JSONValue = [
    "type": "RollingUpdate", "rollingUpdate": ["maxSurge": 2, "maxUnavailable": 0],
  ]
  private static let recreate = DeploymentStrategy.recreate
  private static let guarded = Pods.pod()
  private static let unguarded = Pods.pod(annotations: ["exactly-one-pod": "false"])
  private static let transitions = [
    (unguarded, guarded), (guarded, unguarded), (guarded, Pods.pod(key: "other")),
    (Pods.pod(annotations: ["standby": "ready"]), unguarded),
  ]

  @Test(arguments: transitions)
  func theStrategyIsReplacedUntilOneRolloutHasFinished(before: JSONValue, after: JSONValue)
    async throws
  {
    var stored = Stored(before)
    try await stored.update(to: after)
    #expect(stored.strategy == Self.recreate)
    try await stored.update { $0["spec"]?["paused"] = false }
    #expect(stored.strategy == Self.recreate)
    try await stored.update { $0["spec"]?["strategy"] = Self.rolling }
    #expect(stored.strategy == Self.recreate)
    stored.finishRollout()
    try await stored.update()
    #expect(stored.strategy == Self.rolling)
    #expect(stored.saved == nil)
  }

  @Test(arguments: transitions)
  func anOwnersRecreateIsLeftAlone(before: JSONValue, after: JSONValue) async throws {
    var stored = Stored(before)
    try await stored.update(to: after) { $0["spec"]?["strategy"] = Self.recreate }
    stored.finishRollout()
    try await stored.update()
    #expect(stored.strategy == Self.recreate)
    #expect(stored.saved == nil)
  }

  private static func applied(_ type: String) -> JSONValue {
    let manifest = #"{"spec": {"strategy": {"type": "\#(type)"}}}"#
    return ["annotations": ["kubectl.kubernetes.io/last-applied-configuration": .string(manifest)]]
  }

  private static func owned(by manager: JSONValue) -> JSONValue {
    let fields: JSONValue = ["f:spec": ["f:strategy": ["f:type": [:]]]]
    return ["managedFields": [["manager": manager, "operation": "Apply", "fieldsV1": fields]]]
  }

  /// The last has no annotations, as after `kubectl rollout undo`.
  private static let manifests: [(JSONValue, Bool)] = [
    (applied("Recreate"), true), (applied("RollingUpdate"), false), (owned(by: "me"), true),
    (owned(by: "helm"), false), ([:], false),
  ]

  @Test(arguments: manifests)
  func theReplacementStaysOnlyIfTheManifestNowStatesIt(metadata: JSONValue, stays: Bool)
    async throws
  {
    var stored = Stored(Self.guarded)
    try await stored.update(to: Self.unguarded)
    stored.finishRollout()
    try await stored.update { $0["metadata"] = metadata }
    #expect(stored.strategy == (stays ? Self.recreate : Self.rolling))
    #expect(stored.saved == nil)
  }

  /// The manifest sets one limit again, and the other still has the webhook's value.
  @Test(arguments: ["maxSurge", "maxUnavailable"])
  func eachLimitIsRestoredOnItsOwn(stated: String) async throws {
    var stored = Stored(Self.guarded)
    stored.object["spec"]?["strategy"] = DeploymentStrategy.stopFirst
    let saved = String(decoding: Self.rolling.encoded, as: UTF8.self)
    stored.object["metadata"] = [
      "annotations": [stored.fixture.identity.savedStrategyAnnotation: .string(saved)]
    ]
    try await stored.update {
      $0["spec"]?["strategy"]?["rollingUpdate"]?[stated] = Self.rolling["rollingUpdate"]?[stated]
    }
    #expect(stored.strategy == Self.rolling)
  }

  @Test func aRemovalWithoutReplicasStillStopsTheHolderFirst() async throws {
    var stored = Stored(Self.guarded)
    try await stored.update(to: Self.unguarded) { $0["spec"]?["replicas"] = 0 }
    stored.object["status"] = [:]
    try await stored.update { $0["spec"]?["replicas"] = 1 }
    #expect(stored.strategy == Self.recreate)
  }

  @Test func theStrategyReturnsWithTheEndOfAnObstacle() async throws {
    var stored = Stored(Self.guarded)
    try await stored.update(to: Pods.pod(annotations: ["policy": "deny"]))
    #expect(stored.strategy == Self.recreate)
    stored.finishRollout()
    try await stored.update(to: Self.guarded)
    #expect(stored.strategy == Self.rolling)
  }

  @Test(
    arguments: [
      Pods.withoutCommand(), Pods.pod(expiration: "soon"), Pods.pod(annotations: ["key": nil]),
    ],
    [WorkloadKind.deployment, .statefulSet, .daemonSet])
  func anAdoptionWhosePodsWouldBeRefusedIsRefused(template: JSONValue, kind: WorkloadKind)
    async throws
  {
    var stored = Stored(Self.unguarded)
    let refusal = try await stored.update(to: template, kind: kind)
    #expect(refusal?.contains("will refuse the Pods") == true)
    stored.object["spec"]?["replicas"] = 0
    #expect(try await stored.update(to: template, kind: kind) == nil)
  }

  @Test func aGuardedReleaseWhosePodsWillBeRefusedKeepsItsOldPod() async throws {
    var stored = Stored(Self.guarded)
    #expect(
      try await stored.update(to: Pods.withoutCommand(annotations: ["policy": "deny"])) == nil)
    #expect(stored.strategy == Self.rolling)
  }

  @Test(arguments: [true, false])
  func replicasCannotGrowWhileUnguardedPodsExist(hasUnguardedPods: Bool) async throws {
    var stored = Stored(Self.unguarded)
    stored.fixture.hook.hasUnguardedPods = { _, _ in hasUnguardedPods }
    try await stored.update(to: Pods.pod(annotations: ["standby": "ready"]))
    let refusal = try await stored.update { $0["spec"]?["replicas"] = 2 }
    #expect((refusal != nil) == hasUnguardedPods)
  }
}
