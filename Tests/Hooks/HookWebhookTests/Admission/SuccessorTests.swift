import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import HookFacts

@Suite("Admission: Pods that replace or copy another")
struct SuccessorTests {
  private static let startupProbe: JSONValue = ["tcpSocket": ["port": 80]]

  private func fixture(
    beside pod: ManagedPod? = nil, variant: String? = nil, usesNativeSidecar: Bool = true
  ) throws -> AdmissionFixture {
    let existing = try pod ?? .ofRevision(1, "old", isReady: true)
    var fixture = AdmissionFixture(variant: variant) { $0.usesNativeSidecar = usesNativeSidecar }
    fixture.hook.existingPods = { _ in [existing] }
    return fixture
  }

  private func successor(
    _ fields: [String: JSONValue] = [:], owner: String = "web-2",
    annotations: [String: JSONValue?] = [:], spec: [String: JSONValue] = [:]
  ) -> JSONValue {
    Pods.pod(
      annotations: annotations, labels: ["pod-template-hash": "2"], owner: owner,
      spec: spec.merging(["containers": [Pods.container("app", fields)]]) { given, _ in given })
  }

  private func isDeferred(_ pod: JSONValue) -> Bool {
    pod.label(Pods.domain + "/condition") == "deferred"
  }

  @Test func aPodOfAnotherRevisionWaitsWithoutAClaimOrFurtherContainers() async throws {
    let fixture = try fixture()
    let pod = try await fixture.admit(successor()).pod
    #expect(isDeferred(pod))
    #expect(fixture.store.calls == [])
    #expect(pod.names(of: "initContainers") == ["exactly-one-pod-sidecar"])
  }

  @Test(arguments: [true, false])
  func withoutAReadinessProbeTheSidecarWaitsForTheApplication(hasProbe: Bool) async throws {
    let pod = successor(hasProbe ? ["readinessProbe": Self.startupProbe] : [:])
    let probe = try await fixture().admit(pod).sidecar["readinessProbe"]
    #expect(probe?["httpGet"]?["path"]?.string?.hasSuffix("?app") == !hasProbe)
  }

  @Test(arguments: [nil, "node-1"])
  func aSuccessorIsGatedUnlessItNamesItsNode(node: String?) async throws {
    let pod = try await fixture().admit(
      successor(
        ["ports": [["containerPort": 80, "hostPort": 80]]],
        spec: node.map { ["nodeName": .string($0)] } ?? [:])
    ).pod
    #expect(isDeferred(pod))
    #expect(pod["spec"]?["schedulingGates"]?.array?.count == (node == nil ? 1 : nil))
  }

  /// The Pod that exists, whether the new Pod's revision has been available, and whether that Pod is on trial.
  static let standbys: [(@Sendable () throws -> ManagedPod, Bool, Bool)] = [
    ({ try .standby(1, "old", holds: true) }, false, true),
    ({ try .standby(1, "old", holds: true) }, true, false),
    ({ try .standby(1, "old") }, false, true),
    ({ try .standby(2, "first", holds: true) }, false, false),
  ]

  @Test(arguments: standbys.indices)
  func aStandbyIsOnTrialWhileItsDeploymentHasTheKeyAndItsRevisionIsNew(index: Int) async throws {
    let (existing, wasAvailable, isOnTrial) = Self.standbys[index]
    var fixture = try fixture(beside: existing())
    fixture.hook.history = { _, _ in
      var history = RevisionHistory()
      history.wasAvailable = wasAvailable
      return history
    }
    let admitted = try await fixture.admit(
      successor(["readinessProbe": Self.startupProbe], annotations: ["standby": "ready"]))
    #expect(admitted.pod.command(of: "app")?.contains("--probe") == !isOnTrial)
    #expect(isDeferred(admitted.pod) == isOnTrial)
    #expect((admitted.sidecar["readinessProbe"] != nil) == isOnTrial)
    #expect(
      (admitted.pod["metadata"]?["annotations"]?[Pods.domain + "/on-trial"] != nil) == isOnTrial)
  }

  @Test func aStandbyIsNotOnTrialWhileAnotherWorkloadHasTheKey() async throws {
    let fixture = try fixture(beside: .standby(1, "old"))
    try await fixture.occupy()
    #expect(!isDeferred(try await fixture.admit(successor(annotations: ["standby": "ready"])).pod))
  }

  @Test func otherPodsAreNoSuccessors() async throws {
    let pods = [
      successor(owner: "web-1"), successor(owner: "api-2"),
      successor(annotations: ["policy": "deny"]),
      Pods.pod(owner: "web-2"),
    ]
    for pod in pods { #expect(try await fixture().admit(pod).verdict.outcome == .granted) }
    let unanswered = successor(["livenessProbe": ["httpGet": ["port": 443, "scheme": "HTTPS"]]])
    #expect(
      try await fixture(usesNativeSidecar: false).admit(unanswered).verdict.outcome == .granted)
  }

  @Test func eachContainerThatTheWaitHoldsBackGetsAPrePullContainer() async throws {
    let hook: JSONValue = ["postStart": ["exec": ["command": ["true"]]]]
    let cases: [(JSONValue, [String])] = [
      (successor(["startupProbe": Self.startupProbe]), ["app"]),
      (successor(spec: ["initContainers": [Pods.container("migrate")]]), ["migrate", "app"]),
      (
        successor(
          annotations: ["unguarded-containers": "helper"],
          spec: [
            "containers": [Pods.container("app"), Pods.container("helper", ["lifecycle": hook])]
          ]),
        ["app", "helper"]
      ),
    ]
    for (original, names) in cases {
      let fixture = try fixture()
      let pod = try await fixture.admit(original).pod
      let prePullContainers = names.indices.map { "exactly-one-pod-prepare-\($0)" }
      #expect(
        pod.names(of: "initContainers")
          == ["exactly-one-pod-install"] + prePullContainers + ["exactly-one-pod-sidecar"]
          + original.names(of: "initContainers"))
      #expect(
        prePullContainers.map { pod.container($0)?["image"] }
          == names.map { pod.container($0)?["image"] })
      // A Pod that is restored without a predecessor needs none.
      let restored = try await AdmissionFixture().admit(pod).pod
      #expect(
        restored.names(of: "initContainers")
          == ["exactly-one-pod-sidecar"] + original.names(of: "initContainers"))
    }
  }

  /// The kubelet runs the init containers in order, up to the first that waits for the lock.
  @Test(arguments: [true, false])
  func aPodIsPreparedOnlyOnceAllPrePullContainersHaveEnded(hasStartupProbe: Bool) async throws {
    let original = successor(
      hasStartupProbe ? ["startupProbe": Self.startupProbe] : [:],
      spec: ["initContainers": [Pods.container("migrate")]])
    var pod = try await fixture().admit(original).pod
    pod["metadata"]?["uid"] = "u"
    let names = pod.names(of: "initContainers")
    let last = names.count - (hasStartupProbe ? 2 : 1)
    for position in 0...last {
      let statuses = names.enumerated().map { index, name in
        let report: WatchedPods.Report =
          index < position ? .terminated(0) : index == position ? .running : .unstarted
        return report.status(name)
      }
      pod["status"] = ["initContainerStatuses": .array(statuses)]
      let managed = try ManagedPod(KubernetesPod(JSONDocument(parsing: pod.encoded).root))
      #expect(managed.isPrepared == (position == last), "\(names[position])")
      #expect(managed.application < .hasRun)
    }
  }

  @Test func aPrePullContainerNeedsTheSecretsOfItsContainerButNoneOfItsMounts() async throws {
    let secret: JSONValue = [
      "name": "A", "valueFrom": ["secretKeyRef": ["name": "s", "key": "a"]],
    ]
    let source: JSONValue = [["configMapRef": ["name": "c"]]]
    let pod = try await fixture().admit(
      successor([
        "startupProbe": Self.startupProbe, "env": [["name": "B", "value": "b"], secret],
        "envFrom": source, "securityContext": ["runAsNonRoot": true],
        "volumeMounts": [["name": "v", "mountPath": "/etc/a", "subPath": "a"]],
      ])
    ).pod
    let prePull = try #require(pod.container("exactly-one-pod-prepare-0"))
    #expect(prePull["command"]?.words == [Pods.grantDirectory + "/pod-supervisor", "prepare"])
    #expect(prePull["env"] == [secret])
    #expect(prePull["envFrom"] == source)
    #expect(prePull["securityContext"] == ["runAsNonRoot": true])
    #expect(prePull["volumeMounts"] == [Pods.grantMount])
  }

  @Test func aPrePullContainerTriesThePIDNamespace() async throws {
    let pod = try await fixture().admit(successor(["command": ["/init"]])).pod
    #expect(pod.container("exactly-one-pod-prepare-0")?["args"] == ["--pid-namespace", "true"])
  }

  @Test func withTwoHooksOnlyTheFirstSidecarKeepsPrePullContainers() async throws {
    var pod = successor(["startupProbe": Self.startupProbe])
    for member in Pods.pod(variant: "v")["metadata"]?["annotations"]?.object?.members ?? [] {
      pod["metadata"]?["annotations"]?[member.key] = member.value
    }
    for variant in ["v", nil, "v"] { pod = try await fixture(variant: variant).admit(pod).pod }
    #expect(
      pod.names(of: "initContainers") == [
        "exactly-one-pod-install", "exactly-one-pod-prepare-0", "exactly-one-pod-sidecar",
        "exactly-one-pod-sidecar-v",
      ])
    #expect(pod.command(of: "exactly-one-pod-prepare-0")?.count == 2)
  }

  @Test(arguments: [true, false], [true, false])
  func aCopyOfAnExistingPodIsRefused(keepsLabels: Bool, keepsInitContainers: Bool) async throws {
    let original = try await AdmissionFixture().admit(
      Pods.pod(name: "old", annotations: ["policy": "wait"]))
    var copy = original.pod
    copy["metadata"]?["name"] = "copy"
    if !keepsLabels { copy["metadata"]?["labels"] = nil }
    if !keepsInitContainers { copy["spec"]?["initContainers"] = nil }
    let existing = try ManagedPod(WatchedPods.pod("old", claim: original.token))
    #expect(try await fixture(beside: existing).create(copy).outcome == .copied)
    // A restored Pod has its labels, and the original is gone.
    #expect(try await AdmissionFixture().create(copy).outcome == (keepsLabels ? .granted : .copied))
  }
}
