import Coordination
import JSON
import Kubernetes
import PodInjection
import Testing

@testable import HookAdmission

/// Where a container's command comes from, and what happens if it is unknown.
@Suite struct CommandResolutionTests {
  /// The image's ENTRYPOINT and CMD, the container's fields, and the wrapped part of `command`.
  private static let combinations: [([String], [String], [String: JSONValue], [String])] = [
    (["/ep"], ["cmd"], [:], ["/ep", "cmd"]),
    (["/ep"], ["cmd"], ["args": ["$(A)"]], ["/ep"]),
    (["/ep"], ["cmd"], ["args": [], "command": []], ["/ep", "cmd"]),
    (["/ep"], ["cmd"], ["command": ["/own", "$(A)"]], ["/own", "$(A)"]),
    (["/ep"], ["cmd"], ["command": ["/own"], "args": ["a"]], ["/own"]),
    ([], ["cmd"], [:], ["cmd"]),
    ([""], ["cmd"], [:], ["cmd"]),
    ([], ["cmd"], ["args": ["a"]], []),
    (["sh", "-c"], ["echo $(date) $$"], [:], ["sh", "-c", "echo $$(date) $$$$"]),
  ]

  @Test(arguments: combinations)
  func commandsCombineAsInKubernetes(
    entrypoint: [String], cmd: [String], fields: [String: JSONValue], expected: [String]
  ) async throws {
    let images = StubImages(["nginx": (entrypoint, cmd)])
    let fixture = AdmissionFixture(images: images)
    let admitted = try await fixture.admit(Pods.withoutCommand(fields))
    let isLookedUp = fields["command"]?[0] == nil
    #expect(admitted.pod.command() == Pods.wrapper() + expected)
    #expect(admitted.pod.container("app")?["args"] == fields["args"])
    let image = isLookedUp ? "nginx" + StubImages.digest : "nginx"
    #expect(admitted.pod.container("app")?["image"]?.string == image)
    // The ValidatingAdmissionPolicy depends on this text.
    let record = admitted.pod.annotation(Pods.domain + "/resolved-commands") ?? ""
    #expect(record.contains(#""app":{"#) == isLookedUp)
    #expect(try await fixture.create(admitted.pod).response.patch == nil)
    #expect(images.calls.count == (isLookedUp ? 1 : 0))
  }

  @Test(arguments: [(5, "exceed 65536 bytes in total"), (257, "can have at most 256")])
  func aSmallPodCannotCauseALargePatch(containers: Int, reason: String) async throws {
    let images = StubImages(["nginx": (["sh", "-c"], [String(repeating: "x", count: 16_000)])])
    var pod = Pods.withoutCommand()
    for number in 2...containers {
      pod.insertContainer(["name": .string("app-\(number)"), "image": "nginx"], in: "containers")
    }
    try await AdmissionFixture(images: images)
      .expectRefusal(of: pod, .cannotFence, mentioning: reason)
  }

  @Test func annotationReplacesTheLookUp() async throws {
    let images = StubImages([:])
    let text = #"{"app": {"entrypoint": null, "cmd": ["a", "$(B)"], "stopSignal": "SIGINT"}}"#
    let admitted = try await AdmissionFixture(images: images).admit(
      Pods.withoutCommand(annotations: ["image-commands": .string(text)]))
    #expect(admitted.pod.command() == Pods.wrapper(["--stop-signal", "SIGINT"]) + ["a", "$$(B)"])
    #expect(admitted.pod.container("app")?["image"] == "nginx" && images.calls == [])
  }

  @Test(arguments: [
    "", "[]", "{", #"{"app": []}"#, #"{"app": {"cmd": "a"}}"#, #"{"app": {"cmd": [1]}}"#,
    #"{"app": {"command": ["a"]}}"#, #"{"app": {"image": "a"}}"#, #"{"app": {}, "app": {}}"#,
    #"{"app": {"cmd": ["\u0000"]}}"#,
  ])
  func malformedAnnotationIsRefused(text: String) async throws {
    try await AdmissionFixture().expectRefusal(
      of: Pods.app(annotations: ["image-commands": .string(text)]), .invalidAnnotation,
      mentioning: "image-commands must be")
  }

  @Test func eachImageIsLookedUpOnceAndTheStoreKeepsItsTime() async throws {
    let images = StubImages(["nginx": (["/ep"], [])])
    let containers = ["a", "b"].map { Pods.container($0, ["image": "nginx", "command": []]) }
    _ = try await AdmissionFixture(images: images).admit(
      Pods.pod(spec: ["containers": .array(containers), "imagePullSecrets": [["name": "pull"]]]))
    let call = StubImages.Call(
      image: "nginx", pullSecrets: ["pull"], namespace: "demo", timeout: .milliseconds(7500))
    #expect(images.calls == [call])
  }

  @Test func onlyATemplateWithoutPullSecretsGetsThoseOfItsServiceAccount() async throws {
    let images = StubImages(["nginx": (["/ep"], [])])
    let fixture = AdmissionFixture(images: images)
    var pod = Pods.app(["image": "nginx", "command": []])
    _ = try await fixture.admit(pod)
    #expect(try await fixture.warnings(forTemplate: pod).isEmpty)
    pod["spec"]?["serviceAccountName"] = "web"
    #expect(try await fixture.warnings(forTemplate: pod).isEmpty)
    pod["spec"]?["imagePullSecrets"] = [["name": "own"]]
    #expect(try await fixture.warnings(forTemplate: pod).isEmpty)
    #expect(images.calls.map(\.pullSecrets) == [[], ["default-pull"], ["web-pull"], ["own"]])
  }

  @Test func stopSignalAndTerminationLogArePassedOn() async throws {
    let images = StubImages(["nginx": (["/ep"], [])], stopSignal: "SIGQUIT")
    let cases: [([String: JSONValue], [String])] = [
      (["terminationMessagePath": "/dev/termination-log"], ["--stop-signal", "SIGQUIT"]),
      (
        ["lifecycle": ["stopSignal": "SIGUSR1"], "terminationMessagePath": "/$(A)"],
        ["--stop-signal", "SIGUSR1", "--termination-log", "/$$(A)"]
      ),
    ]
    for (fields, options) in cases {
      let admitted = try await AdmissionFixture(images: images).admit(Pods.withoutCommand(fields))
      #expect(admitted.pod.command() == Pods.wrapper(options) + ["/ep"])
    }
  }

  @Test func emptyCommandIsRefused() async throws {
    try await AdmissionFixture(images: StubImages(["nginx": ([], [])]))
      .expectRefusal(
        of: Pods.withoutCommand(), .cannotFence, mentioning: "container app has nothing to run")
  }

  @Test func timeoutIsATemporaryRefusal() async throws {
    let fixture = fixture()
    let pod = Pods.withoutCommand(["image": "slow"])
    try await fixture.expectRefusal(
      of: pod, .cannotFence, mentioning: "container app", "try again: ")
    #expect(try await fixture.warnings(forTemplate: pod).first?.contains("may refuse") == true)
  }

  @Test(arguments: ["Always", "IfNotPresent"] as [JSONValue])
  func staleDigestGetsAWarning(policy: JSONValue) async throws {
    let fixture = AdmissionFixture(
      images:
        StubImages(["nginx": (["/ep"], [])], staleReason: "status 503")
    )
    let pod = Pods.withoutCommand(["imagePullPolicy": policy])
    let warnings = try await fixture.admit(pod).verdict.response.warnings
    #expect(warnings.map { $0.contains("last known digest") && $0.hasSuffix("503") } == [true])
  }

  @Test func aTagThatIsGoneStillRunsWhereTheKubeletNeedNotPullIt() async throws {
    let admitted = try await fixture().admit(
      Pods.withoutCommand(["image": "deleted", "imagePullPolicy": "IfNotPresent"]))
    #expect(admitted.pod.command() == Pods.wrapper() + ["/known"])
    #expect(admitted.verdict.response.warnings.first?.contains("last known digest") == true)
  }

  private static func affinity(_ terms: [JSONValue]) -> [String: JSONValue] {
    let list: [JSONValue] = terms.map {
      ["matchExpressions": [["key": "kubernetes.io/arch", "operator": "In", "values": $0]]]
    }
    let required: JSONValue = ["nodeSelectorTerms": .array(list)]
    return [
      "affinity": ["nodeAffinity": ["requiredDuringSchedulingIgnoredDuringExecution": required]]
    ]
  }

  private static let selections: [([String: JSONValue], String?)] = [
    (["nodeSelector": ["kubernetes.io/arch": "arm64"]], "arm64"),
    (["nodeSelector": ["a": "b"]], nil),
    (affinity([["amd64"], ["amd64"]]), "amd64"), (affinity([["amd64"], ["arm64"]]), nil),
    (affinity([["amd64", "arm64"]]), nil),
  ]

  @Test(arguments: selections)
  func theLookUpGetsTheArchitectureThatThePodSelects(spec: [String: JSONValue], expected: String?)
    async throws
  {
    let images = StubImages(["nginx": (["/ep"], [])])
    _ = try await AdmissionFixture(images: images).admit(
      Pods.app(["image": "nginx", "command": []], spec: spec))
    #expect(images.calls.map(\.architecture) == [expected])
  }

  // MARK: - Pods that cannot be supervised

  private static let obstacles: [(JSONValue, String)] = [
    (Pods.withoutCommand(["image": "missing"]), "app: no such image"),
    (Pods.withoutCommand(["imagePullPolicy": "Never"]), "imagePullPolicy is Never"),
    (Pods.withoutCommand(["image": "deleted", "imagePullPolicy": "Always"]), "app: no such image"),
    (
      Pods.withoutCommand(["command": ["/sbin/init"]]), "/./sbin/init if that is not an init system"
    ),
    (Pods.withoutCommand(["command": ["sh", "-c", "setup; exec /sbin/init"]]), "must be PID 1"),
  ]

  private func fixture() -> AdmissionFixture {
    AdmissionFixture(images: StubImages(["nginx": (["/ep"], [])]))
  }

  @Test(arguments: obstacles)
  func podIsRefusedWithWhatToChange(pod: JSONValue, reason: String) async throws {
    try await fixture().expectRefusal(of: pod, .cannotFence, mentioning: reason, "set command")
  }

  @Test func withoutLookUpsTheRefusalSaysWhatToSet() async throws {
    try await AdmissionFixture().expectRefusal(
      of: Pods.withoutCommand(), .cannotFence, mentioning: "container app", "set command",
      "/image-commands")
  }

  @Test func theRefusalShowsTheLinesToAdd() async throws {
    let containers = [
      Pods.container("web", ["image": "private/web:1", "command": []]),
      Pods.container("log", ["image": "not a name", "command": [], "args": ["-v"]]),
      Pods.container("db", ["image": "private/db:1", "command": []]),
    ]
    let pod = Pods.pod(
      annotations: ["image-commands": #"{"db": {"cmd": ["it's"]}}"#],
      spec: ["containers": .array(containers)])
    let lines = [
      "add to container web:  command: <Entrypoint followed by Cmd>",
      "add to container log:  command: <Entrypoint>",
      "or add to the Pod's annotations:  exactly-one-pod-hook.kaidotio.github.io/image-commands: "
        + #"'{"db":{"entrypoint":[],"cmd":["it''s"]},"#
        + #""web":{"entrypoint":<Entrypoint>,"cmd":<Cmd>},"#
        + #""log":{"entrypoint":<Entrypoint>,"cmd":<Cmd>}}'"#,
      "to print <Entrypoint> and <Cmd>:  docker image inspect --format "
        + "'{{json .Config.Entrypoint}} {{json .Config.Cmd}}' IMAGE private/web:1",
    ]
    try await fixture().expectRefusal(
      of: pod, .cannotFence, mentioning: "no such image)\n" + lines.joined(separator: "\n"))
  }

  @Test func initSystemIsSupervisedWhereItIsNotPID1Anyway() async throws {
    let admitted = try await fixture().admit(
      Pods.app(["command": ["/init"]], spec: ["shareProcessNamespace": true]))
    #expect(admitted.pod.command() == Pods.wrapper() + ["/init"])
  }
}
