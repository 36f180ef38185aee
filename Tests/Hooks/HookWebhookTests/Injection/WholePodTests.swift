import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookAdmission

/// Compares the whole admitted Pod with the original plus the expected additions.
@Suite struct WholePodTests {
  static let storeArguments = ["--redis-addresses", "r:1"]

  /// A native sidecar of a BestEffort Pod, as Kubernetes sees it.
  static func sidecar(
    _ token: Token, of identity: HookIdentity = .exactlyOne(variant: nil), port: Int = 65531,
    key: String = "demo/k", terms: [String] = ["--expiration-seconds", "60"], grace: Int = 30
  ) throws -> JSONValue {
    let directory = "/.hippocampus/\(identity.containerName)"
    var sidecar = try JSONValue(
      parsing: """
        {"name": "\(identity.containerName)", "image": "hook:1",
        "env": [
          {"name": "POD_UID", "valueFrom": {"fieldRef": {"fieldPath": "metadata.uid"}}},
          {"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
          {"name": "POD_NAMESPACE",
            "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}},
          {"name": "NODE_NAME", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        "resources": {"requests": {}, "limits": {}},
        "restartPolicy": "Always",
        "lifecycle": {"postStart": {"exec": {
          "command": ["/pod-supervisor", "install", "\(directory)"]}}},
        "readinessProbe": {"httpGet": {"path": "/held/\(token.publicID)", "port": \(port)},
          "periodSeconds": 1, "timeoutSeconds": 1, "failureThreshold": 3},
        "volumeMounts": [{"name": "\(identity.containerName)-grant", "mountPath": "\(directory)"},
          {"name": "\(identity.containerName)-pod", "mountPath": "/var/run/hippocampus/pod",
            "readOnly": true}],
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]},
          "privileged": false, "readOnlyRootFilesystem": true, "runAsGroup": 65532,
          "runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}}}
        """)
    let options = [
      "--termination-grace-period-seconds", "\(grace)", "--probe-address", ":\(port)",
      "--shared-directory", directory,
    ]
    sidecar["args"] = .words(["sidecar", key, token.text] + terms + options + storeArguments)
    return sidecar
  }

  /// Adds the supervisor and its volume to a Pod without volumes. A container without a command
  /// gets the one that its image has in these tests.
  static func supervise(
    _ name: String, in pod: inout JSONValue, by identity: HookIdentity = .exactlyOne(variant: nil)
  ) {
    let directory = "/.hippocampus/\(identity.containerName)"
    let volume = JSONValue.string("\(identity.containerName)-grant")
    let wrapper = [
      "\(directory)/pod-supervisor", "run", "--directory", directory, "--container", name, "--",
    ]
    pod.editContainer(name) { container in
      let command = container["command"]?.words
      if command == nil, let image = container["image"]?.string {
        container["image"] = .string(image + StubImages.digest)
      }
      container["command"] = .words(wrapper + (command ?? ["/ep"]))
      container["volumeMounts"] = [
        ["name": volume, "mountPath": .string(directory), "readOnly": true]
      ]
    }
    pod["metadata"]?["annotations"]?["backup.velero.io/backup-volumes-excludes"] = volume
    pod["spec"]?["volumes"] = [
      ["name": volume, "emptyDir": ["medium": "Memory", "sizeLimit": "32Mi"]],
      Pods.infoVolume(of: identity),
    ]
  }

  private func admit(
    _ name: String, warnings: [String] = []
  ) async throws -> (before: JSONValue, after: Admitted) {
    let images = StubImages([
      "nginx": (["/ep"], []), "nginx:1.27": (["/ep"], []), "example.test/mesh:1": (["/ep"], []),
    ])
    let webhookFixture = AdmissionFixture(images: images) {
      $0.storeArguments = Self.storeArguments
    }
    let review = try Reviews.recorded(name)
    let before = try #require(review["request"]?["object"])
    let verdict = try await webhookFixture.review(review)
    #expect(verdict.outcome == .granted)
    #expect(verdict.response.warnings == warnings)
    return (before, try Admitted(verdict, before, webhookFixture.identity))
  }

  /// - Parameter resolved: The containers whose command was looked up, with their images.
  private func addMetadata(
    _ pod: inout JSONValue, _ token: Token, resolved: KeyValuePairs<String, String> = [:]
  ) {
    let records = resolved.map { name, image in
      #""\#(name)":{"entrypoint":["/ep"],"cmd":[],"image":"\#(image)\#(StubImages.digest)"}"#
    }
    if !records.isEmpty {
      pod["metadata"]?["annotations"]?[Pods.domain + "/resolved-commands"] =
        .string("{\(records.joined(separator: ","))}")
    }
    pod["metadata"]?["annotations"]?[Pods.domain + "/fencing-token"] = "1"
    if pod["metadata"]?["labels"] == nil { pod["metadata"]?["labels"] = [:] }
    pod["metadata"]?["labels"]?[Pods.domain + "/managed"] = "true"
    pod["metadata"]?["labels"]?[Pods.domain + "/lock-id"] = .string(token.publicID)
  }

  @Test func aDeploymentsPodWithInitContainers() async throws {
    let (before, after) = try await admit("deployment-pod-with-init-and-native-sidecar")
    var expected = before
    addMetadata(
      &expected, after.token, resolved: ["mesh": "example.test/mesh:1", "web": "nginx:1.27"])
    for name in ["migrate", "mesh", "web"] { Self.supervise(name, in: &expected) }
    var sidecar = try Self.sidecar(after.token, key: "demo/singleton-web", grace: 45)
    var arguments = sidecar["args"]?.words ?? []
    arguments.insert(contentsOf: ["--helper-container", "mesh"], at: arguments.count - 2)
    sidecar["args"] = .words(arguments)
    sidecar["resources"] = [
      "requests": ["cpu": "10m", "memory": "32Mi"], "limits": ["memory": "32Mi"],
    ]
    expected.insertContainer(sidecar, in: "initContainers", first: true)
    // The init container prepares something.
    let runs: JSONValue = "exactly-one-pod-sidecar-runs"
    for name in ["exactly-one-pod-sidecar", "migrate", "mesh", "web"] {
      expected.editContainer(name) { container in
        let mount: JSONValue = ["name": runs, "mountPath": .string(Pods.grantDirectory + ".runs")]
        container["volumeMounts"] = .array((container["volumeMounts"]?.array ?? []) + [mount])
      }
    }
    let volume: JSONValue = ["name": runs, "emptyDir": ["sizeLimit": "1Mi", "medium": "Memory"]]
    let volumes = expected["spec"]?["volumes"]?.array ?? []
    expected["spec"]?["volumes"] = .array(volumes + [volume])
    expected["metadata"]?["annotations"]?["backup.velero.io/backup-volumes-excludes"] =
      "exactly-one-pod-sidecar-grant,exactly-one-pod-sidecar-runs"
    #expect(after.pod.differences(from: expected) == [])
    #expect(after.verdict.pod == "singleton-web-56bd5d6bd6-…")
  }

  @Test func aJobsPodWithoutInitContainers() async throws {
    let warning =
      "expiration 86400 is long: it is the delay of a failover, not a limit on the run time, "
      + "so 60 is usually right"
    let (before, after) = try await admit("job-pod", warnings: [warning])
    var expected = before
    addMetadata(&expected, after.token)
    Self.supervise("batch", in: &expected)
    var sidecar = try Self.sidecar(
      after.token, key: "demo/nightly-batch", terms: ["--expiration-seconds", "86400"])
    var arguments = try #require(sidecar["args"]?.array)
    let index = try #require(arguments.firstIndex(of: "--shared-directory"))
    arguments.insert(contentsOf: ["--withdrawable", "true"], at: index + 2)
    sidecar["args"] = .array(arguments)
    expected["spec"]?["initContainers"] = [sidecar]
    #expect(after.pod.differences(from: expected) == [])
  }

  @Test func aPodWithoutLabels() async throws {
    let (before, after) = try await admit("generate-name-pod")
    #expect(before["metadata"]?["labels"] == nil)
    var expected = before
    addMetadata(&expected, after.token, resolved: ["app": "nginx"])
    Self.supervise("app", in: &expected)
    expected["spec"]?["initContainers"] = [
      try Self.sidecar(after.token, key: "demo/dry")
    ]
    #expect(after.pod.differences(from: expected) == [])
  }

  @Test func hostNetworkPod() async throws {
    let (before, after) = try await admit("bare-pod-host-network-odd-key")
    var expected = before
    addMetadata(&expected, after.token, resolved: ["app": "nginx"])
    Self.supervise("app", in: &expected)
    var sidecar = try Self.sidecar(
      after.token, key: "demo/team a/b~c", terms: ["--expiration-seconds", "3600"])
    let address = "unix:@exactly-one-pod-sidecar-\(after.token.publicID)"
    var arguments = try #require(sidecar["args"]?.array)
    arguments[8] = .string(address)
    sidecar["args"] = .array(arguments)
    sidecar["readinessProbe"]?["httpGet"] = nil
    sidecar["readinessProbe"]?["exec"] = [
      "command": [
        "/exactly-one-pod-hook", "sidecar", "check", "--probe-address", .string(address),
        "--path", .string("/held/\(after.token.publicID)"),
      ]
    ]
    sidecar["readinessProbe"]?["periodSeconds"] = 2
    sidecar["readinessProbe"]?["timeoutSeconds"] = 2
    expected["spec"]?["initContainers"] = [sidecar]
    #expect(after.pod.differences(from: expected) == [])
  }

  @Test func aTokenThatTheUserWroteIsOverwritten() async throws {
    let admitted = try await AdmissionFixture().admit(
      Pods.pod(annotations: ["fencing-token": "999"]))
    #expect(admitted.pod.annotation(Pods.domain + "/fencing-token") == "1")
  }

  /// The public ID identifies the lock without revealing the token.
  @Test func publicIDDoesNotRevealTheToken() async throws {
    let admitted = try await AdmissionFixture().admit(Pods.pod())
    #expect(admitted.token.text.utf8.count == 32)
    #expect(admitted.token.publicID.utf8.count == 16)
    #expect(!admitted.token.text.contains(admitted.token.publicID))
  }
}
