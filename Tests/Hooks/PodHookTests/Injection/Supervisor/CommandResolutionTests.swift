import Coordination
import JSON
import Kubernetes
import Testing

@testable import PodHook

/// Where a container's command comes from, and what happens if it is unknown.
@Suite struct CommandResolutionTests {
  private static func pod(
    _ fields: [String: JSONValue] = [:], annotations: [String: JSONValue?] = [:]
  ) -> JSONValue {
    var pod = Pods.pod(annotations: annotations)
    pod.editContainer { for (name, value) in fields { $0[name] = value } }
    return pod
  }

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
    let fixture = AdmissionFixture.supervising(images)
    let admitted = try await fixture.admit(Self.pod(fields))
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

  @Test func annotationReplacesTheLookUp() async throws {
    let images = StubImages([:])
    let text = #"{"app": {"entrypoint": null, "cmd": ["a", "$(B)"], "stopSignal": "SIGINT"}}"#
    let admitted = try await AdmissionFixture.supervising(images).admit(
      Self.pod(annotations: ["image-commands": .string(text)]))
    #expect(admitted.pod.command() == Pods.wrapper(["--stop-signal", "SIGINT"]) + ["a", "$$(B)"])
    #expect(admitted.pod.container("app")?["image"] == "nginx" && images.calls == [])
  }

  @Test(arguments: [
    "", "[]", "{", #"{"app": []}"#, #"{"app": {"cmd": "a"}}"#, #"{"app": {"cmd": [1]}}"#,
    #"{"app": {"command": ["a"]}}"#, #"{"app": {"image": "a"}}"#, #"{"app": {}, "app": {}}"#,
    #"{"app": {"cmd": ["\u0000"]}}"#,
  ])
  func malformedAnnotationIsRefused(text: String) async throws {
    try await AdmissionFixture.supervising().expectRefusal(
      of: Pods.app(annotations: ["image-commands": .string(text)]), .invalidAnnotation,
      mentioning: "image-commands must be")
  }

  @Test func eachImageIsLookedUpOnceAndTheStoreKeepsItsTime() async throws {
    let images = StubImages(["nginx": (["/ep"], [])])
    let containers = ["a", "b"].map { Pods.container($0, ["image": "nginx"]) }
    _ = try await AdmissionFixture.supervising(images).admit(
      Pods.pod(spec: ["containers": .array(containers), "imagePullSecrets": [["name": "pull"]]]))
    let call = StubImages.Call(
      image: "nginx", pullSecrets: ["pull"], namespace: "demo", timeout: .milliseconds(7500))
    #expect(images.calls == [call])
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
      let admitted = try await AdmissionFixture.supervising(images).admit(Self.pod(fields))
      #expect(admitted.pod.command() == Pods.wrapper(options) + ["/ep"])
    }
  }

  @Test func emptyCommandIsRefused() async throws {
    try await AdmissionFixture.supervising(StubImages(["nginx": ([], [])])).onKubernetes(minor: 36)
      .expectRefusal(of: Self.pod(), .cannotFence, mentioning: "container app has nothing to run")
  }

  @Test func timeoutIsRefusedInsteadOfFallingBack() async throws {
    let (fixture, pod) = (await fixture().onKubernetes(minor: 36), Self.pod(["image": "slow"]))
    try await fixture.expectRefusal(of: pod, .cannotFence, mentioning: "container app", "retry")
    #expect(try await fixture.warnings(forTemplate: pod).first?.contains("may refuse") == true)
  }

  @Test func staleDigestWarnsUnlessTheImageIsAlwaysPulled() async throws {
    let fixture = await AdmissionFixture.supervising(
      StubImages(["nginx": (["/ep"], [])], staleReason: "status 503")
    ).onKubernetes(minor: 36)
    try await fixture.expectRefusal(
      of: Self.pod(["imagePullPolicy": "Always"]), .cannotFence, mentioning: "Always", "status 503")
    let warnings = try await fixture.admit(Self.pod()).verdict.response.warnings
    #expect(warnings.map { $0.contains("last known digest") && $0.hasSuffix("503") } == [true])
  }

  // MARK: - Fallback

  private static let obstacles: [(JSONValue, String)] = [
    (pod(["image": "missing"]), "app: no such image"),
    (pod(["imagePullPolicy": "Never"]), "imagePullPolicy is Never"),
    (pod(["image": "s6"]), "container app runs /init"),
    (pod(["command": ["/sbin/init"]]), "must be PID 1"),
    (pod(["command": ["/init"]]), "/./init if that is not an init system"),
    (pod(annotations: ["fence": "restart-all"]), "requests fence restart-all"),
  ]

  private func fixture(isAutomatic: Bool = true) -> AdmissionFixture {
    .supervising(StubImages(["nginx": (["/ep"], []), "s6": (["/init"], [])])) {
      $0.isFenceAutomatic = isAutomatic
    }
  }

  @Test(arguments: obstacles)
  func newClustersFallBackWithAWarning(pod: JSONValue, reason: String) async throws {
    let admitted = try await fixture().onKubernetes(minor: 36).admit(pod)
    #expect(admitted.sidecar.argument("--fence") == "restart-all")
    #expect(admitted.sidecar["args"]?.words?.contains("--cover-grace-period") == true)
    #expect(admitted.sidecar["restartPolicyRules"] != nil && admitted.sidecar["lifecycle"] == nil)
    #expect(admitted.pod.container("app") == pod.container("app"))
    #expect(admitted.pod["spec"]?["volumes"] == nil)
    let warnings = admitted.verdict.response.warnings
    #expect(warnings.first?.hasPrefix("using fence restart-all") == true)
    #expect(warnings.last?.contains(reason) == true)
  }

  @Test(arguments: obstacles)
  func otherwiseThePodIsRefused(pod: JSONValue, reason: String) async throws {
    try await fixture().expectRefusal(of: pod, .cannotFence, mentioning: reason, "1.36")
    try await fixture().onKubernetes(minor: 35).expectRefusal(
      of: pod, .cannotFence, mentioning: reason, "1.36")
    try await fixture(isAutomatic: false).onKubernetes(minor: 36).expectRefusal(
      of: pod, .cannotFence, mentioning: reason, "no fallback")
  }

  @Test func withoutLookUpsTheRefusalSaysWhatToSet() async throws {
    try await AdmissionFixture.supervising().expectRefusal(
      of: Self.pod(), .cannotFence, mentioning: "container app", "set command", "/image-commands")
  }

  @Test func initSystemIsSupervisedWhereItIsNotPID1Anyway() async throws {
    let admitted = try await fixture().admit(
      Pods.app(["command": ["/init"]], spec: ["shareProcessNamespace": true]))
    #expect(admitted.pod.command() == Pods.wrapper() + ["/init"])
  }

  @Test func unknownFenceIsRefused() async throws {
    try await fixture().expectRefusal(
      of: Pods.app(annotations: ["fence": "none"]), .invalidAnnotation, mentioning: "restart-all")
  }
}
