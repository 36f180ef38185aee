import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookFacts
@testable import HookTestSupport
@testable import HookAdmission

@Suite("Admission: Pods that replace one without the key")
struct PlaceholderTests {
  private static let probe: JSONValue = ["httpGet": ["port": 80, "scheme": "HTTPS"]]
  private static let supervisor = Pods.grantDirectory + "/pod-supervisor"

  private func fixture(wanted: Int, leaving: Int = 0, variant: String? = nil) -> AdmissionFixture {
    var fixture = AdmissionFixture(variant: variant)
    fixture.hook.searches = .init(
      unguardedPods: { _, _ in .init(count: wanted + leaving, wantedCount: wanted) },
      replicas: { _, _, _ in [:] })
    return fixture
  }

  private func pod(annotations: [String: JSONValue?] = [:], hasInit: Bool = true) -> JSONValue {
    let app = Pods.container(
      "app",
      [
        "args": ["--serve"], "ports": [["containerPort": 80]],
        "envFrom": [["secretRef": ["name": "s"]]],
        "volumeMounts": [
          ["name": "settings", "mountPath": "/etc/app.conf", "subPath": "app.conf"]
        ],
      ].merging(
        hasInit
          ? ["readinessProbe": Self.probe, "lifecycle": ["preStop": ["sleep": ["seconds": 9]]]]
          : [:]
      ) { $1 })
    var pod = Pods.pod(
      annotations: annotations, labels: ["pod-template-hash": "2"], owner: "web-2",
      spec: ["containers": [app], "initContainers": hasInit ? [Pods.container("migrate")] : []])
    let fields: JSONValue = ["f:spec": ["f:containers": [#"k:{"name":"app"}"#: [:]]]]
    pod["metadata"]?["managedFields"] = [["fieldsV1": fields]]
    return pod
  }

  private func isPlaceholder(_ pod: JSONValue) -> Bool {
    pod.annotation(Pods.domain + "/placeholder") == "true"
  }

  @Test func aPlaceholderRunsNothingOfTheApplication() async throws {
    let admitted = try await fixture(wanted: 1).admit(pod()).pod
    #expect(isPlaceholder(admitted))
    #expect(
      admitted.container("app")?["command"]?.words?.suffix(3) == ["--", Self.supervisor, "pause"])
    #expect(
      admitted.container("migrate")?["command"]?.words?.suffix(2) == [Self.supervisor, "prepare"])
    for field in ["args", "readinessProbe", "lifecycle", "ports"] {
      #expect(admitted.container("app")?[field] == nil, "\(field)")
    }
  }

  @Test func theOwnersUnguardedContainersRunNothingEither() async throws {
    let fixture = fixture(wanted: 1)
    var original = pod(annotations: ["unguarded-containers": "app"])
    original.insertContainer(Pods.container("worker"), in: "containers")
    let admitted = try await fixture.admit(original).pod
    #expect(admitted.container("app")?["command"]?.words?.last == "pause")
    #expect(try await fixture.admit(admitted).pod == admitted)
  }

  @Test func aPlaceholderNeedsWhatTheApplicationNeeds() async throws {
    let app = try await fixture(wanted: 1).admit(pod()).pod.container("app")
    #expect(app?["image"] == "example.test/app:1")
    #expect(app?["envFrom"] == [["secretRef": ["name": "s"]]])
    #expect(app?["volumeMounts"]?[0]?["name"] == "settings")
    #expect(app?["volumeMounts"]?[0]?["subPath"] == nil)
  }

  @Test(arguments: ["fileKeyRef", "futureRef"])
  func aPlaceholderNeedsNothingThatAnInitContainerProvides(source: String) async throws {
    let secret: JSONValue = [
      "name": "A", "valueFrom": ["secretKeyRef": ["name": "s", "key": "a"]],
    ]
    var unknown: JSONValue = [:]
    unknown[source] = ["volumeName": "settings"]
    var pod = pod()
    pod.editContainer("app") {
      $0["env"] = [secret, ["name": "B", "valueFrom": unknown]]
      $0["envFrom"] = [unknown]
    }
    let app = try await fixture(wanted: 1).admit(pod).pod.container("app")
    #expect(app?["env"] == [secret])
    #expect(app?["envFrom"] == nil)
  }

  @Test func aPlaceholderTriesThePIDNamespace() async throws {
    var pod = pod()
    pod.editContainer("app") { $0["command"] = ["/init"] }
    let fixture = fixture(wanted: 1)
    let admitted = try await fixture.admit(pod).pod
    #expect(admitted.container("app")?["args"] == ["--pid-namespace", "true"])
    #expect(try await fixture.admit(admitted).pod == admitted)
  }

  @Test(arguments: [(1, 0), (0, 1)])
  func aSecondCallChangesNothing(before: Int, after: Int) async throws {
    let first = try await fixture(wanted: before, leaving: after).admit(pod()).pod
    #expect(try await fixture(wanted: after, leaving: before).admit(first).pod == first)
  }

  @Test func theSuccessorOfATerminatingPodIsRealAndWaits() async throws {
    let fixture = fixture(wanted: 0, leaving: 1)
    let admitted = try await fixture.admit(
      pod(annotations: ["policy": "deny", "placeholder": "true"])
    ).pod
    #expect(!isPlaceholder(admitted))
    #expect(admitted.container("app")?["command"]?.words?.last == "/app")
    #expect(admitted.label(Pods.domain + "/condition") == "deferred")
    #expect(fixture.store.calls == [])
  }

  @Test func aStandbyIsRealAndReadyOnlyOnceItHasReachedTheStore() async throws {
    let admitted = try await fixture(wanted: 2).admit(
      pod(annotations: ["standby": "ready"], hasInit: false))
    #expect(!isPlaceholder(admitted.pod))
    #expect(
      admitted.sidecar["readinessProbe"]?["httpGet"]?["path"]?.string?.hasPrefix("/connected/")
        == true)
    #expect(admitted.pod["spec"]?["schedulingGates"] == [["name": .string(Pods.domain + "/queue")]])
  }

  @Test func aPodThatWouldBeRefusedGetsNoPlaceholder() async throws {
    var pod = pod()
    pod["spec"]?["containers"] = [["name": "app", "image": "nginx"]]
    #expect(try await fixture(wanted: 1).create(pod).outcome == .cannotFence)
  }
}
