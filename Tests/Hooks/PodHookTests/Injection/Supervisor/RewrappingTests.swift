import Coordination
import JSON
import Kubernetes
import Testing

@testable import PodHook

/// Pods that already contain wrappers: reinvocations, copies, forgeries and several hooks.
@Suite struct RewrappingTests {
  private let images = StubImages(
    ["nginx": (["/ep"], ["cmd"]), "redis": (["/redis"], [])], stopSignal: "SIGQUIT")
  private let signal = ["--stop-signal", "SIGQUIT"]

  @Test(arguments: [true, false])
  func containersOfLaterWebhooksAreWrapped(isWaiting: Bool) async throws {
    let fixture = AdmissionFixture.supervising()
    if isWaiting { try await fixture.occupy() }
    var pod = try await fixture.admit(Pods.app(annotations: ["policy": "wait"])).pod
    // Some webhooks copy the application's mounts.
    let mounts: [String: JSONValue] = ["volumeMounts": [Pods.leaseMount]]
    pod.insertContainer(Pods.runnable("early", mounts), in: "initContainers", first: true)
    pod.insertContainer(Pods.runnable("agent", mounts), in: "containers")
    let second = try await fixture.admit(pod)
    #expect(second.verdict.outcome == (isWaiting ? .waiting : .reinvoked))
    #expect(second.pod.command() == Pods.wrapper() + ["/app"])
    #expect(second.pod.command(of: "agent") == Pods.wrapper(container: "agent") + ["/agent"])
    #expect(second.pod.container("agent")?["volumeMounts"] == [Pods.leaseMount])
    #expect(second.pod.container("early") == Pods.runnable("early"))
    #expect(second.verdict.response.warnings.map { $0.contains("container early") } == [true])
  }

  @Test func laterContainerCanForceTheFallback() async throws {
    let fixture = await AdmissionFixture.supervising(images).onKubernetes(minor: 36)
    let first = try await fixture.admit(Pods.pod())
    var pod = first.pod
    pod.insertContainer(Pods.container("agent"), in: "containers")
    let second = try await fixture.admit(pod)
    #expect(second.verdict.outcome == .reinvoked && second.token == first.token)
    #expect(second.sidecar.argument("--fence") == "restart-all")
    #expect(second.pod.command() == nil && second.pod["spec"]?["volumes"] == nil)
    #expect(second.pod.annotation(Pods.domain + "/fencing-token") == "1")
    #expect(second.pod.annotation(Pods.domain + "/resolved-commands") == nil)
  }

  @Test func laterContainerCanRequireTheStartupGate() async throws {
    let fixture = AdmissionFixture.supervising()
    let first = try await fixture.admit(Pods.app(spec: ["restartPolicy": "Never"]))
    var pod = first.pod
    pod.insertContainer(
      Pods.runnable("agent", ["startupProbe": ["tcpSocket": ["port": 1]]]), in: "containers")
    let second = try await fixture.admit(pod)
    #expect(second.token == first.token && second.sidecar["startupProbe"] != nil)
  }

  /// Secret injectors put their own program in front, and some move the command to `args`.
  @Test(arguments: [true, false])
  func supervisorStaysInFrontOfAnotherWebhooksProgram(movesToArguments: Bool) async throws {
    let fixture = AdmissionFixture.supervising(images)
    var pod = try await fixture.admit(Pods.pod()).pod
    let wrapped = try #require(pod.command())
    pod.editContainer {
      $0["command"] = .words(["/env"] + (movesToArguments ? [] : wrapped))
      $0["args"] = movesToArguments ? .words(wrapped) : nil
    }
    let second = try await fixture.admit(pod).pod
    let arguments = second.container("app")?["args"]?.words ?? []
    #expect((second.command() ?? []) + arguments == Pods.wrapper(signal) + ["/env", "/ep", "cmd"])
    #expect(second["metadata"] == pod["metadata"])
    #expect(try await fixture.create(second).response.patch == nil)
  }

  @Test func imageThatMovedToAMirrorIsNotLookedUpAgain() async throws {
    let fixture = AdmissionFixture.supervising(images)
    var pod = try await fixture.admit(Pods.pod()).pod
    pod.editContainer { $0["image"] = .string("mirror.test/nginx" + StubImages.digest) }
    #expect(try await fixture.admit(pod).pod["spec"] == pod["spec"])
    #expect(images.calls.count == 1)
  }

  @Test func editedCopyIsResolvedAnew() async throws {
    let original = try await AdmissionFixture.supervising(images).admit(Pods.pod()).pod
    let edits: [(String, JSONValue, [String])] = [
      ("image", "redis", Pods.wrapper(signal) + ["/redis"]),
      ("args", ["own"], Pods.wrapper(signal) + ["/ep"]),
      ("command", ["sh"], Pods.wrapper() + ["sh"]),
      ("command", .words(Pods.wrapper() + ["sh"]), Pods.wrapper(signal) + ["sh"]),
    ]
    for (field, value, expected) in edits {
      var copy = original
      copy.editContainer { $0[field] = value }
      #expect(try await AdmissionFixture.supervising(images).admit(copy).pod.command() == expected)
    }
  }

  @Test func forgedPartsAreReplaced() async throws {
    let name: JSONValue = "exactly-one-pod-sidecar-lease"
    let data: JSONValue = ["name": "data", "mountPath": "/data"]
    let mounts: JSONValue = [
      ["name": name, "mountPath": .string(Pods.leaseDirectory)], data,
      ["name": "data", "mountPath": .string(Pods.leaseDirectory + "/lease")],
      ["name": name, "mountPath": "/writable"],
    ]
    let stale = Pods.wrapper(["--probe", "tcp:1"], container: "other")
    let absent = Pods.wrapper(variant: "absent")
    var pod = Pods.app(
      ["command": .words(stale + absent + stale + ["/app"]), "volumeMounts": mounts],
      spec: ["volumes": [["name": name, "configMap": ["name": "own"]]]])
    pod["metadata"]?["labels"] = [:]
    for label in ["/managed", "/holder"] {
      pod["metadata"]?["labels"]?[Pods.domain + label] = "true"
    }
    let admitted = try await AdmissionFixture.supervising().admit(pod).pod
    #expect(admitted.command() == Pods.wrapper() + absent + ["/app"])
    #expect(admitted.container("app")?["volumeMounts"] == [data, Pods.leaseMount])
    let volume: JSONValue = ["name": name, "emptyDir": ["medium": "Memory", "sizeLimit": "32Mi"]]
    #expect(admitted["spec"]?["volumes"] == [volume])
    #expect(admitted.label(Pods.domain + "/holder") == nil)
  }

  // MARK: - Two hooks

  private func podWithTwoLocks() -> JSONValue {
    var pod = Pods.pod(annotations: ["policy": "wait"])
    let notes = ["exactly-one-pod": "true", "key": "k", "expiration": "60", "policy": "wait"]
    for (name, value) in notes {
      pod["metadata"]?["annotations"]?["blue.\(Pods.domain)/\(name)"] = .string(value)
    }
    pod.editContainer { $0["readinessProbe"] = ["exec": ["command": ["check"]]] }
    return pod
  }

  @Test(arguments: [[nil, "blue"], ["blue", nil]] as [[String?]])
  func supervisorsNestInTheSameOrderEverywhere(variants: [String?]) async throws {
    let hooks = variants.map { AdmissionFixture.supervising(images, variant: $0) }
    var pod = podWithTwoLocks()
    for hook in hooks { pod = try await hook.admit(pod).pod }
    for hook in hooks { #expect(try await hook.create(pod).response.patch == nil) }
    let run = Pods.wrapper(signal) + Pods.wrapper(signal, variant: "blue")
    #expect(pod.command() == run + ["/ep", "cmd"])
    let probe = pod.container("app")?["readinessProbe"]?["exec"]?["command"]?.words
    let checks = [nil, "blue"].flatMap {
      Pods.wrapper(["--while-waiting", "fail"], mode: "exec", variant: $0)
    }
    #expect(probe == checks + ["check"])
    for hook in hooks { #expect(pod.command(of: hook.identity.containerName) == nil) }
    #expect(images.calls.count == 1)
  }

  /// Expects that only the second sidecar depends on the other one, or that neither does.
  private func expectPrerequisite(
    _ isExpected: Bool, in pod: JSONValue, sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    let sidecars = pod["spec"]?["initContainers"]?.array ?? []
    let first = try #require(sidecars.first?["name"]?.string)
    let directories = sidecars.map { $0.argument("--prerequisite-directory") }
    let expected: [String?] = [nil, isExpected ? "/.hippocampus/\(first)" : nil]
    #expect(directories == expected, sourceLocation: sourceLocation)
    let mounts = sidecars.map {
      ($0["volumeMounts"]?.array ?? []).filter { $0["readOnly"] == true }
    }
    let lease = isExpected ? [SidecarVolumes.leaseMount(ofSidecar: first)] : []
    #expect(mounts == [[], lease], sourceLocation: sourceLocation)
  }

  /// Otherwise two Pods could each get one lock and wait for the other forever.
  @Test(arguments: [SidecarTemplate.Position.first, .last], [true, false])
  func laterSidecarDependsOnTheEarlierOne(
    position: SidecarTemplate.Position, isWaiting: Bool
  ) async throws {
    let hooks = [nil, "blue"].map { variant in
      AdmissionFixture.supervising(images, variant: variant) { $0.position = position }
    }
    for hook in hooks where isWaiting { try await hook.occupy() }
    var pod = podWithTwoLocks()
    for _ in 0..<2 {
      for hook in hooks { pod = try await hook.admit(pod).pod }
      try expectPrerequisite(true, in: pod)
      #expect(
        pod["spec"]?["initContainers"]?.array?.allSatisfy { $0["startupProbe"] == nil } == true)
    }
  }

  @Test func reinvocationRestoresAMissingPrerequisite() async throws {
    let hooks = [nil, "blue"].map { AdmissionFixture.supervising(images, variant: $0) }
    let first = try await hooks[0].admit(podWithTwoLocks())
    var pod = try await hooks[1].admit(first.pod).pod
    pod.editContainer(hooks[0].identity.containerName) { $0 = first.sidecar }
    let second = try await hooks[0].admit(pod)
    #expect(second.token == first.token)
    try expectPrerequisite(true, in: second.pod)
  }

  @Test(arguments: [nil, "blue"] as [String?])
  func sidecarWithAnotherFenceIsOrderedByTheStartupGate(changed: String?) async throws {
    var pod = podWithTwoLocks()
    for variant in [nil, "blue"] {
      pod = try await AdmissionFixture.supervising(images, variant: variant).admit(pod).pod
    }
    pod = try await AdmissionFixture(variant: changed).admit(pod).pod
    try expectPrerequisite(false, in: pod)
    let other = AdmissionFixture.supervising(images, variant: changed == nil ? "blue" : nil)
    try await other.occupy()
    pod = try await other.admit(pod).pod
    try expectPrerequisite(false, in: pod)
    #expect(pod["spec"]?["initContainers"]?[0]?["startupProbe"] != nil)
  }
}
