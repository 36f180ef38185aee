import Coordination
import HookStatus
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookAdmission
@testable import HookController
@testable import HookFacts
@testable import HookTestSupport

@Suite("Pods that guard only init containers")
struct InitOnlyTests {
  private static let identity = HookIdentity.exactlyOne(variant: nil)

  private static func pod(
    _ names: [String] = ["migrate"], owner: String = "web-2", fields: [String: JSONValue] = [:],
    annotations: [String: JSONValue?] = ["unguarded-containers": "app"]
  ) -> JSONValue {
    Pods.pod(
      annotations: annotations, labels: ["pod-template-hash": "2"], owner: owner,
      spec: ["initContainers": .array(names.map { Pods.container($0, fields) })])
  }

  private static func isInitOnly(_ pod: JSONValue, variant: String = "") -> Bool {
    pod.container("exactly-one-pod-sidecar" + variant)?["args"]?.words?.contains("--init-only")
      == true
  }

  /// Admits a Pod, and gives its container `migrate` a state.
  private func managed(_ original: JSONValue, state: JSONValue) async throws -> ManagedPod {
    var pod = try await AdmissionFixture().admit(original).pod
    pod["metadata"]?["uid"] = "u"
    pod["spec"]?["nodeName"] = "node"
    pod["status"] = [
      "phase": "Running", "conditions": [["type": "Initialized", "status": "True"]],
      "containerStatuses": [["name": "app", "state": ["running": [:]]]],
      "initContainerStatuses": [
        ["name": "exactly-one-pod-sidecar", "ready": true, "state": ["running": [:]]],
        ["name": "migrate", "state": state],
      ],
    ]
    return try WatchedPods.managed(KubernetesPod(JSONDocument(parsing: pod.encoded).root))
  }

  private func workload(_ kind: BuiltInKind, podCount: JSONValue = 3) throws -> GuardedWorkload {
    var object: JSONValue = [
      "metadata": ["namespace": "demo", "name": kind == .deployment ? "web" : "web-2"],
      "spec": ["replicas": 3, "template": Self.pod()], "status": ["replicas": podCount],
    ]
    if kind == .replicaSet {
      object["metadata"]?["ownerReferences"] = [
        ["kind": "Deployment", "name": "web", "controller": true]
      ]
    }
    let node = try JSONDocument(parsing: object.encoded).root
    return try #require(
      try GuardedWorkload(node, kind: kind, of: Self.identity, by: .init(expiration: 1...60)))
  }

  @Test func theyWaitByDefaultAndTheirSidecarsAreAlwaysReady() async throws {
    let fixture = AdmissionFixture()
    _ = try await fixture.admit(Pods.pod(name: "holder"))
    let admitted = try await fixture.admit(Self.pod())
    #expect(admitted.verdict.outcome == .waiting)
    #expect(Self.isInitOnly(admitted.pod))
    #expect(admitted.sidecar["readinessProbe"] == nil)
    #expect(admitted.sidecar["startupProbe"] == nil)
    #expect(!admitted.pod.names(of: "volumes").contains("exactly-one-pod-sidecar-runs"))
    let denying = Self.pod(annotations: ["unguarded-containers": "app", "policy": "deny"])
    #expect(try await fixture.create(denying).response.denial != nil)
  }

  @Test func anyGuardedContainerThatRunsOnKeepsTheKey() async throws {
    for pod in [Self.pod(annotations: [:]), Self.pod(fields: ["restartPolicy": "Always"])] {
      #expect(try await !Self.isInitOnly(AdmissionFixture().admit(pod).pod))
    }
  }

  @Test func theKeyIsKeptFromOneContainerToTheNext() async throws {
    let pod = try await AdmissionFixture().admit(Self.pod(["backup", "migrate"])).pod
    for (name, position) in [("backup", "followed"), ("migrate", "last")] {
      let wrapper = Pods.wrapper(["--init-container", position], container: name)
      #expect(pod.command(of: name) == wrapper + ["/\(name)"])
    }
    #expect(pod.names(of: "volumes").contains("exactly-one-pod-sidecar-runs"))
  }

  @Test(arguments: [[nil, "v", nil], ["v", nil, "v"]])
  func aKeyThatIsKeptComesFirst(order: [String?]) async throws {
    var pod = Self.pod()
    for member in Pods.pod(variant: "v")["metadata"]?["annotations"]?.object?.members ?? [] {
      pod["metadata"]?["annotations"]?[member.key] = member.value
    }
    for variant in order { pod = try await AdmissionFixture(variant: variant).admit(pod).pod }
    let haveOne = ["", "-v"].map {
      pod.container("exactly-one-pod-sidecar" + $0)?["args"]?.words?.contains(
        "--prerequisite-directory")
    }
    #expect(haveOne == [true, false])
  }

  @Test(arguments: [true, false])
  func onlyAPodThatKeepsTheKeyHandsItOver(oldKeepsKey: Bool) async throws {
    let template =
      oldKeepsKey ? Self.pod(owner: "web-1", annotations: [:]) : Self.pod(owner: "web-1")
    let old = try await managed(template, state: ["terminated": ["exitCode": 0]])
    var fixture = AdmissionFixture()
    fixture.hook.canLabelHolders = true
    fixture.hook.existingPods = { _ in [old] }
    var new = Self.pod()
    new["metadata"]?["name"] = "app-1"
    let admitted = try await fixture.admit(new).pod
    #expect((admitted.label(Pods.domain + "/condition") == "deferred") == oldKeepsKey)

    let workloads = try [workload(.deployment), workload(.replicaSet)]
    let users = KeyUsers(pods: [old], workloads: workloads)
    #expect(users.pods.count == (oldKeepsKey ? 1 : 0))
    #expect(users.workloads.count == (oldKeepsKey ? 2 : 0))
  }

  @Test(arguments: ["RollingUpdate", "Recreate"], [0, 1])
  func startedPodsMustStopBeforeTheirApplicationIsGuarded(strategy: String, exitCode: Int)
    async throws
  {
    let old = try await managed(
      Self.pod(), state: ["terminated": ["exitCode": exitCode == 0 ? 0 : 1]])
    var fixture = AdmissionFixture()
    fixture.hook.existingPods = { _ in [old] }
    func object(_ template: JSONValue) -> JSONValue {
      ["metadata": [:], "spec": ["strategy": ["type": .string(strategy)], "template": template]]
    }
    let request = try Reviews.request(
      Reviews.creation(
        of: object(Self.pod(annotations: [:])),
        [
          "operation": "UPDATE", "oldObject": object(Self.pod()), "name": "web",
          "kind": ["group": "apps", "version": "v1", "kind": "Deployment"],
        ]))
    let response = await WorkloadAdmission(pods: fixture.hook)
      .review(request, kind: .deployment, deadline: fixture.time.now + .seconds(4))
    #expect((response.denial != nil) == (strategy == "RollingUpdate" && exitCode == 0))
  }

  @Test func aKeyWithAStartedPodIsNotDownBesideOneThatIsStuck() async throws {
    let started = try await managed(Self.pod(), state: ["terminated": ["exitCode": 0]])
    let stuck = try await managed(Self.pod(), state: ["waiting": ["reason": "ImagePullBackOff"]])
    func state(_ pods: [ManagedPod]) -> KeyStatus.State? {
      let users = KeyUsers(pods: pods, workloads: [])
      var view = KeyView(key: stuck.key, resource: .lock, now: .zero)
      view.pods = users.pods
      view.settledPods = users.settledPods
      return NamespaceView.all(in: view, KeyFindings(), nil, waiters: [:]).first
        .map { KeyDiagnosis($0) { _, _ in nil }.state }
    }
    #expect(state([stuck]) == .down)
    #expect(state([stuck, started]) == .running)
  }

  @Test func aJobsPodIsNotBarredFromMigratingAgainAfterAReboot() async throws {
    var pod = Self.pod()
    pod["spec"]?["restartPolicy"] = "OnFailure"
    let started = try await managed(pod, state: ["terminated": ["exitCode": 0]])
    #expect(started.need == .over)
    #expect(started.withdrawnBy != .recovery)
  }

  @Test func theControllerSeesWhatStartsOrIsMissing() async throws {
    let starting = try await managed(Self.pod(), state: ["running": [:]])
    #expect(!starting.isPermanent)
    #expect(starting.eviction == .graceful)
    let lacking = try workload(.replicaSet, podCount: 2)
    let users = KeyUsers(pods: [starting], workloads: [try workload(.deployment), lacking])
    #expect(users.pods == [starting])
    #expect(users.workloads == [lacking])
  }
}
