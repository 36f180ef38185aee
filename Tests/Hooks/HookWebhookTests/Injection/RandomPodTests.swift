import Coordination
import JSON
import Kubernetes
import PodInjection
import TestSupport
import Testing

@testable import HookAdmission

/// Properties of the patch that hold for any Pod.
@Suite struct RandomPodTests {
  private struct Generator {
    var random: SeededRandom

    mutating func pick<Value>(_ values: [Value]) -> Value {
      values[Int.random(in: values.indices, using: &random)]
    }

    mutating func words() -> JSONValue {
      let choices = [
        "a", "--", "run", "exec", "--directory", "$(A)", "$$", "", "é\n\"", "/pod-supervisor",
      ]
      return .words((0..<pick([1, 2, 6])).map { _ in pick(choices) })
    }

    mutating func handler() -> JSONValue? {
      let exec: JSONValue = ["exec": ["command": words()]]
      let choices: [JSONValue?] = [
        nil, nil, exec, ["httpGet": ["port": 80]], ["tcpSocket": ["port": "web"]],
        ["httpGet": ["port": 443, "scheme": "HTTPS"]], ["tcpSocket": ["port": 81]],
      ]
      return pick(choices)
    }

    mutating func container(_ name: String) -> JSONValue {
      var container = Pods.container(name, ["image": pick(["both", "cmd", "entrypoint"])])
      container["command"] = nil
      for field in ["command", "args"] where pick([true, false]) { container[field] = words() }
      for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        container[probe] = handler()
      }
      for hook in ["postStart", "preStop"] {
        guard let action = handler() else { continue }
        container["lifecycle"] = container["lifecycle"] ?? [:]
        container["lifecycle"]?[hook] = action
      }
      if pick([true, false]) { container["ports"] = [["name": "web", "containerPort": 81]] }
      if pick([true, false]) { container["volumeMounts"] = [["name": "v", "mountPath": "/v"]] }
      return container
    }

    mutating func pod() -> JSONValue {
      let inits = (0..<pick([0, 1, 3])).map { container("i\($0)") }
      let containers = (0..<pick([1, 2, 3])).map { container("c\($0)") }
      let unguarded: JSONValue = pick(["", "c1", "i0,c2"])
      var spec: [String: JSONValue] = ["containers": .array(containers)]
      spec["initContainers"] = inits.isEmpty ? nil : .array(inits)
      spec["hostNetwork"] = .bool(pick([true, false]))
      spec["restartPolicy"] = pick(["Always", "Never"])
      if pick([true, false]) { spec["volumes"] = [["name": "v", "emptyDir": [:]]] }
      return Pods.pod(annotations: ["unguarded-containers": unguarded], spec: spec)
    }
  }

  private static let images: [String: (entrypoint: [String], cmd: [String])] = [
    "both": (["/ep", "--"], ["$(X)"]), "cmd": ([], ["sh"]), "entrypoint": (["/$$"], []),
  ]

  /// The process arguments of a container, before the kubelet expands variables.
  private func commandLine(_ container: JSONValue) -> [String] {
    let arguments = container["args"]?.words
    if let command = container["command"]?.words { return command + (arguments ?? []) }
    guard let image = Self.images[container["image"]?.string ?? ""] else { return [] }
    func escaped(_ words: [String]) -> [String] { words.map { $0.replacing("$", with: "$$") } }
    return escaped(image.entrypoint) + (arguments ?? escaped(image.cmd))
  }

  @Test(arguments: 0..<8 as Range<UInt64>, [true, false])
  func wrappingIsIdempotentAndReversible(seed: UInt64, usesNativeSidecar: Bool) async throws {
    var generator = Generator(random: SeededRandom(seed: seed))
    for _ in 0..<25 {
      let pod = generator.pod()
      let fixture = AdmissionFixture(images: StubImages(Self.images)) {
        $0.usesNativeSidecar = usesNativeSidecar
        $0.resolverConfiguration = "nameserver 10.96.0.10\n"
      }
      let unguarded = pod.annotation(Pods.domain + "/unguarded-containers") ?? ""
      let initNames = pod.names(of: "initContainers")
      let names = initNames + pod.names(of: "containers")
      let needsNativeSidecar =
        pod["spec"]?["restartPolicy"] == "Never" || initNames.contains { !unguarded.contains($0) }
      if needsNativeSidecar, !usesNativeSidecar {
        try await fixture.expectRefusal(
          of: pod, .cannotFence, mentioning: "without native sidecars")
        continue
      }
      let admitted = try await fixture.admit(pod).pod
      let again = try await fixture.create(admitted)
      #expect(again.outcome == .reinvoked && again.response.patch == nil)
      // In a copy that guards only a new container, the others lose their supervisors.
      var copy = admitted
      copy["metadata"]?["annotations"]?[Pods.domain + "/unguarded-containers"] =
        .string(names.joined(separator: ","))
      copy.insertContainer(Pods.container("new"), in: "containers")
      let restored = try await AdmissionFixture().admit(copy).pod
      let volumes = pod["spec"]?["volumes"]?.array ?? []
      #expect(
        restored["spec"]?["volumes"]?.array == volumes + [Pods.grantVolume, Pods.infoVolume()])
      #expect(restored.names(of: "initContainers") == ["exactly-one-pod-sidecar"] + initNames)

      for name in names {
        let before = try #require(pod.container(name))
        let after = try #require(admitted.container(name))
        if unguarded.contains(name) {
          #expect(after == before)
        } else {
          let line = commandLine(after)
          #expect(line.starts(with: Pods.wrapper(container: name).dropLast()))
          #expect(Array(line.drop { $0 != "--" }.dropFirst()) == commandLine(before))
        }
        var unwrapped = try #require(restored.container(name))
        unwrapped["image"] = before["image"]  // The digest stays.
        #expect(unwrapped.differences(from: before) == [])
      }
    }
  }
}
