import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookAdmission
@testable import PodInjection

/// Pods that already contain wrappers: reinvocations, copies, forgeries and several hooks.
@Suite struct RewrappingTests {
  private let images = StubImages(
    ["nginx": (["/ep"], ["cmd"]), "redis": (["/redis"], [])], stopSignal: "SIGQUIT")
  private let signal = ["--stop-signal", "SIGQUIT"]

  @Test(arguments: [true, false])
  func containersOfLaterWebhooksAreWrapped(isWaiting: Bool) async throws {
    let fixture = AdmissionFixture()
    if isWaiting { try await fixture.occupy() }
    var pod = try await fixture.admit(Pods.app(annotations: ["policy": "wait"])).pod
    // Some webhooks copy the application's mounts.
    let mounts: [String: JSONValue] = ["volumeMounts": [Pods.grantMount]]
    pod.insertContainer(Pods.container("early", mounts), in: "initContainers", first: true)
    pod.insertContainer(Pods.container("agent", mounts), in: "containers")
    let second = try await fixture.admit(pod)
    #expect(second.verdict.outcome == (isWaiting ? .waiting : .reinvoked))
    #expect(second.pod.command() == Pods.wrapper() + ["/app"])
    #expect(second.pod.command(of: "agent") == Pods.wrapper(container: "agent") + ["/agent"])
    #expect(second.pod.container("agent")?["volumeMounts"] == [Pods.grantMount])
    #expect(second.pod.container("early") == Pods.container("early"))
    #expect(second.verdict.response.warnings.map { $0.contains("container early") } == [true])
  }

  @Test func laterContainerWithAnUnknownCommandIsRefused() async throws {
    let fixture = AdmissionFixture()
    var pod = try await fixture.admit(Pods.app()).pod
    pod.insertContainer(Pods.container("agent", ["command": []]), in: "containers")
    let second = try await fixture.create(pod)
    #expect(second.outcome == .cannotFence)
    #expect(second.response.denial?.message.contains("container agent is unknown") == true)
  }

  @Test func laterContainerCanRequireTheStartupGate() async throws {
    let fixture = AdmissionFixture()
    let first = try await fixture.admit(Pods.app(spec: ["restartPolicy": "Never"]))
    var pod = first.pod
    pod.insertContainer(
      Pods.container("agent", ["startupProbe": ["tcpSocket": ["port": 1]]]), in: "containers")
    let second = try await fixture.admit(pod)
    #expect(second.token == first.token && second.sidecar["startupProbe"] != nil)
    #expect(second.pod.annotation(Pods.domain + "/fencing-token") == "1")
  }

  /// Secret injectors put their own program in front, and some move the command to `args`.
  @Test(arguments: [true, false])
  func supervisorStaysInFrontOfAnotherWebhooksProgram(movesToArguments: Bool) async throws {
    let fixture = AdmissionFixture(images: images)
    var pod = try await fixture.admit(Pods.withoutCommand()).pod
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
    let fixture = AdmissionFixture(images: images)
    var pod = try await fixture.admit(Pods.withoutCommand()).pod
    pod.editContainer { $0["image"] = .string("mirror.test/nginx" + StubImages.digest) }
    #expect(try await fixture.admit(pod).pod["spec"] == pod["spec"])
    #expect(images.calls.count == 1)
  }

  @Test func editedCopyIsResolvedAnew() async throws {
    let original = try await AdmissionFixture(images: images).admit(Pods.withoutCommand()).pod
    let edits: [(String, JSONValue, [String])] = [
      ("image", "redis", Pods.wrapper(signal) + ["/redis"]),
      ("args", ["own"], Pods.wrapper(signal) + ["/ep"]),
      ("command", ["sh"], Pods.wrapper() + ["sh"]),
      ("command", .words(Pods.wrapper() + ["sh"]), Pods.wrapper(signal) + ["sh"]),
    ]
    for (field, value, expected) in edits {
      var copy = original
      copy.editContainer { $0[field] = value }
      #expect(try await AdmissionFixture(images: images).admit(copy).pod.command() == expected)
    }
  }

  @Test func forgedPartsAreReplaced() async throws {
    let name: JSONValue = "exactly-one-pod-sidecar-grant"
    let data: JSONValue = ["name": "data", "mountPath": "/data"]
    let mounts: JSONValue = [
      ["name": name, "mountPath": .string(Pods.grantDirectory)], data,
      ["name": "data", "mountPath": .string(Pods.grantDirectory + "/grant")],
      ["name": name, "mountPath": "/writable"],
    ]
    let stale = Pods.wrapper(["--probe", "tcp:1"], container: "other")
    let absent = Pods.wrapper(variant: "absent")
    var pod = Pods.app(
      ["command": .words(stale + absent + stale + ["/app"]), "volumeMounts": mounts],
      spec: ["volumes": [["name": name, "configMap": ["name": "own"]]]])
    pod["metadata"]?["labels"] = [:]
    for label in ["/managed", "/lock-id", "/holder"] {
      pod["metadata"]?["labels"]?[Pods.domain + label] = "true"
    }
    let admitted = try await AdmissionFixture().admit(pod).pod
    #expect(admitted.command() == Pods.wrapper() + absent + ["/app"])
    #expect(admitted.container("app")?["volumeMounts"] == [data, Pods.grantMount])
    #expect(admitted["spec"]?["volumes"] == [Pods.grantVolume, Pods.infoVolume()])
    #expect(admitted.label(Pods.domain + "/holder") == nil)
  }

  // MARK: - Two hooks

  private func podWithTwoLocks() -> JSONValue {
    var pod = Pods.withoutCommand(annotations: ["policy": "wait"])
    let notes = ["exactly-one-pod": "true", "key": "k", "expiration": "60", "policy": "wait"]
    for (name, value) in notes {
      pod["metadata"]?["annotations"]?["blue.\(Pods.domain)/\(name)"] = .string(value)
    }
    pod.editContainer { $0["readinessProbe"] = ["exec": ["command": ["check"]]] }
    return pod
  }

  @Test(arguments: [[nil, "blue"], ["blue", nil]] as [[String?]])
  func supervisorsNestInTheSameOrderEverywhere(variants: [String?]) async throws {
    let hooks = variants.map { AdmissionFixture(images: images, variant: $0) }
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

  /// Expects that only the second sidecar depends on the other one.
  private func expectPrerequisite(
    in pod: JSONValue, sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    let names = pod.names(of: "initContainers") + pod.names(of: "containers")
    let sidecars = names.filter(HookIdentity.isSidecarName).compactMap(pod.container)
    let first = try #require(sidecars.first?["name"]?.string)
    let directories = sidecars.map { $0.argument("--prerequisite-directory") }
    let expected: [String?] = [nil, "/.hippocampus/\(first)"]
    #expect(directories == expected, sourceLocation: sourceLocation)
    let mounts = sidecars.map {
      ($0["volumeMounts"]?.array ?? []).filter {
        $0["readOnly"] == true && $0["name"]?.string?.hasSuffix("-grant") == true
      }
    }
    let grant = [SidecarVolumes.grantMount(ofSidecar: first)]
    #expect(mounts == [[], grant], sourceLocation: sourceLocation)
  }

  /// Otherwise two Pods could each get one lock and wait for the other forever.
  @Test(arguments: [SidecarTemplate.Position.first, .last], [true, false])
  func laterSidecarDependsOnTheEarlierOne(
    position: SidecarTemplate.Position, isWaiting: Bool
  ) async throws {
    let hooks = [nil, "blue"].map { variant in
      AdmissionFixture(images: images, variant: variant) { $0.position = position }
    }
    for hook in hooks where isWaiting { try await hook.occupy() }
    var pod = podWithTwoLocks()
    for _ in 0..<2 {
      for hook in hooks { pod = try await hook.admit(pod).pod }
      try expectPrerequisite(in: pod)
      #expect(
        pod["spec"]?["initContainers"]?.array?.allSatisfy { $0["startupProbe"] == nil } == true)
    }
  }

  @Test func reinvocationRestoresAMissingPrerequisite() async throws {
    let hooks = [nil, "blue"].map { AdmissionFixture(images: images, variant: $0) }
    let first = try await hooks[0].admit(podWithTwoLocks())
    var pod = try await hooks[1].admit(first.pod).pod
    pod.editContainer(hooks[0].identity.containerName) { $0 = first.sidecar }
    let second = try await hooks[0].admit(pod)
    #expect(second.token == first.token)
    try expectPrerequisite(in: second.pod)
  }

  @Test(arguments: [[true, false], [false, true]])
  func ordinarySidecarDependsOnANativeOne(areNative: [Bool]) async throws {
    let hooks = zip([nil, "blue"], areNative).map { variant, isNative in
      AdmissionFixture(images: images, variant: variant) { $0.usesNativeSidecar = isNative }
    }
    var pod = podWithTwoLocks()
    for hook in hooks { pod = try await hook.admit(pod).pod }
    for hook in hooks {
      let again = try await hook.create(pod)
      #expect(again.outcome == .reinvoked && again.response.patch == nil)
      #expect(again.response.warnings == [])
    }
    try expectPrerequisite(in: pod)
  }
}
