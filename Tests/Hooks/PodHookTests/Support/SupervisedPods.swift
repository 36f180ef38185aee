import Core
import JSON
import Kubernetes
import Logging
import Synchronization
import TestSupport
import Testing

@testable import PodHook

/// A registry with fixed images. It records the look-ups. Those of the image `slow` time out.
final class StubImages: ImageLookup {
  struct Call: Equatable {
    let image: String
    let pullSecrets: [String]
    let namespace: String
    let timeout: Duration
  }

  static let digest = "@sha256:" + String(repeating: "a", count: 64)

  private let images: [String: ImageCommand]
  private let recorded = Mutex<[Call]>([])

  init(
    _ images: [String: (entrypoint: [String], cmd: [String])], stopSignal: String? = nil,
    staleReason: String? = nil
  ) {
    var commands: [String: ImageCommand] = [:]
    for (name, image) in images {
      commands[name] = ImageCommand(
        entrypoint: image.entrypoint, arguments: image.cmd, stopSignal: stopSignal,
        pinnedImage: name + Self.digest, staleReason: staleReason)
    }
    self.images = commands
  }

  var calls: [Call] { recorded.withLock { $0 } }

  func command(
    ofImage image: String, pullSecrets: [String], namespace: String, timeout: Duration
  ) async throws(ImageLookupError) -> ImageCommand {
    let call = Call(image: image, pullSecrets: pullSecrets, namespace: namespace, timeout: timeout)
    recorded.withLock { $0.append(call) }
    guard let command = images[image] else {
      throw ImageLookupError(description: "no such image", isTimeout: image == "slow")
    }
    return command
  }
}

extension AdmissionFixture {
  /// A webhook with `--fence auto` and the reaper.
  static func supervising(
    _ images: StubImages? = nil, variant: String? = nil,
    _ change: (inout SidecarTemplate) -> Void = { _ in }
  ) -> AdmissionFixture {
    var template = SidecarTemplate(image: "hook:1", isFenceAutomatic: true, probePort: 65531)
    change(&template)
    var fixture = AdmissionFixture(template, variant: variant)
    fixture.hook.images = images
    fixture.hook.canLabelHolders = true
    return fixture
  }

  /// The same webhook under an API server of Kubernetes 1.`minor`.
  func onKubernetes(minor: Int) async -> AdmissionFixture {
    let logger = Logger(label: "fence") { _ in SwiftLogNoOpLogHandler() }
    let detector = FenceDetector(time: time, logger: logger) {
      KubernetesVersion(major: 1, minor: minor)
    }
    await detector.refresh()
    var fixture = self
    fixture.hook.fenceDetector = detector
    return fixture
  }

  /// Expects that the Pod, and a template of it, are refused without a call to the store.
  func expectRefusal(
    of pod: JSONValue, _ outcome: AdmissionOutcome, mentioning parts: String...,
    sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    let verdict = try await create(pod)
    let message = try #require(verdict.response.denial?.message, sourceLocation: sourceLocation)
    #expect(verdict.outcome == outcome && store.calls == [], sourceLocation: sourceLocation)
    for part in parts { #expect(message.contains(part), sourceLocation: sourceLocation) }
    let predicted = try await warnings(forTemplate: pod)
    #expect(
      predicted.map { $0.hasSuffix(" refuse the Pods: \(message)") } == [true],
      sourceLocation: sourceLocation)
  }

  func warnings(forTemplate pod: JSONValue) async throws -> [String] {
    await hook.warnings(
      forTemplate: try JSONDocument(parsing: pod.encoded).root, namespace: "demo",
      deadline: time.now + .seconds(9))
  }
}

extension Pods {
  static let leaseDirectory = "/.hippocampus/exactly-one-pod-sidecar"
  static let leaseMount: JSONValue = [
    "name": "exactly-one-pod-sidecar-lease", "mountPath": .string(leaseDirectory), "readOnly": true,
  ]

  /// A container whose command is `/NAME`.
  static func runnable(_ name: String, _ fields: [String: JSONValue] = [:]) -> JSONValue {
    container(name, fields.merging(["command": [.string("/\(name)")]]) { given, _ in given })
  }

  /// A Pod with one container, `app`, whose command is `/app`.
  static func app(
    _ fields: [String: JSONValue] = [:], annotations: [String: JSONValue?] = [:],
    spec: [String: JSONValue] = [:]
  ) -> JSONValue {
    pod(
      annotations: annotations,
      spec: spec.merging(["containers": [runnable("app", fields)]]) { given, _ in given })
  }

  /// The words that the lock webhook puts in front of a command.
  static func wrapper(
    _ options: [String] = [], mode: String = "run", container: String = "app",
    variant: String? = nil
  ) -> [String] {
    let directory = leaseDirectory + (variant.map { "-\($0)" } ?? "")
    return [
      "\(directory)/pod-supervisor", mode, "--directory", directory, "--container", container,
    ]
      + options + ["--"]
  }
}

extension JSONValue {
  static func words(_ words: [String]) -> JSONValue { .array(words.map(JSONValue.string)) }

  var words: [String]? { array?.compactMap(\.string) }

  func command(of name: String = "app") -> [String]? { container(name)?["command"]?.words }

  /// Changes the container called `name`, in either list.
  mutating func editContainer(_ name: String = "app", _ change: (inout JSONValue) -> Void) {
    for list in ["initContainers", "containers"] {
      guard var containers = self["spec"]?[list]?.array else { continue }
      for index in containers.indices where containers[index]["name"]?.string == name {
        change(&containers[index])
      }
      self["spec"]?[list] = .array(containers)
    }
  }

  mutating func insertContainer(_ container: JSONValue, in list: String, first: Bool = false) {
    let present = self["spec"]?[list]?.array ?? []
    self["spec"]?[list] = .array(first ? [container] + present : present + [container])
  }
}
