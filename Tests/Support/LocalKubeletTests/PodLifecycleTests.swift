import Glibc
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The simulated kubelet follows the rules of the real one that the hooks depend on.
@Suite struct PodLifecycleTests {
  /// Runs a Pod with this spec, without admission.
  private func withPod(
    _ spec: JSONValue, _ configure: (inout LocalKubelet.Settings) -> Void = { _ in },
    body: (RunningPod) async throws -> Void
  ) async throws {
    var settings = LocalKubelet.Settings(executables: .init(directory: Repository.programs))
    configure(&settings)
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("certificates"))
      try await withLocalKubelet(
        settings, webhooks: [], authorityPath: certificates.authorityPath, in: processes
      ) { try await body($0.start(admitted: ["metadata": ["name": "pod"], "spec": spec])) }
    }
  }

  private func container(_ name: String, _ script: String = "exec sleep 1000") -> JSONValue {
    ["name": .string(name), "command": ["sh", "-c", .string(script)]]
  }

  private func sidecar(_ name: String, _ script: String = "exec sleep 1000") -> JSONValue {
    var sidecar = container(name, script)
    sidecar["restartPolicy"] = "Always"
    return sidecar
  }

  /// A Pod whose sidecar exits once its application, which keeps running, receives SIGTERM.
  private var podWhoseSidecarExitsOnSIGTERM: JSONValue {
    let app = container("app", "trap 'touch $0/go' TERM; echo ready; while :; do sleep 0.05; done")
    let sidecar = self.sidecar("sidecar", "until rm $0/go; do sleep 0.05; done")
    func sharingAVolume(_ container: JSONValue) -> JSONValue {
      var container = container
      container["volumeMounts"] = [["name": "shared", "mountPath": "/shared"]]
      container["args"] = ["/shared"]
      return container
    }
    return [
      "volumes": [["name": "shared", "emptyDir": [:]]], "containers": [sharingAVolume(app)],
      "initContainers": [sharingAVolume(sidecar)],
    ]
  }

  private func waitForExits(_ count: Int, of pod: RunningPod) async throws {
    try await waitUntil("\(count) containers exit") { pod.exits.count >= count }
  }

  @Test func containersStartInOrderAndSidecarsStopLastInReverse() async throws {
    let spec: JSONValue = [
      "restartPolicy": "Never", "containers": [container("app", "true")],
      "initContainers": [
        sidecar("first"), container("slow", "sleep 0.1"), sidecar("second"),
        container("fast", "true"),
      ],
    ]
    try await withPod(spec) { pod in
      try await pod.wait(for: .stopped)
      #expect(pod.exits.map(\.container) == ["slow", "fast", "app", "second", "first"])
      #expect(pod.phase == .succeeded)
    }
  }

  @Test func failedInitContainerFailsAPodThatNeverRestarts() async throws {
    let spec: JSONValue = [
      "restartPolicy": "Never", "initContainers": [container("init", "exit 3")],
      "containers": [container("app")],
    ]
    try await withPod(spec) { pod in
      try await pod.wait(for: .stopped)
      #expect(pod.exits.map(\.status) == [.exited(3)] && pod.phase == .failed)
    }
  }

  @Test func firstRestartHasNoBackoffAndLaterOnesDoubleIt() async throws {
    let spec: JSONValue = ["containers": [container("app", "exit 1")]]
    try await withPod(spec) {
      $0.restartBackoff = .seconds(3600)
    } body: { pod in
      try await waitForExits(2, of: pod)
      try await pod.delete()
      #expect(pod.exits.count == 2)
    }
    try await withPod(spec) { pod in
      let third = try await pod.wait(for: .appStopped, count: 3).at
      #expect(try await pod.wait(for: .appRunning, count: 4).at - third >= .milliseconds(200))
    }
  }

  @Test func livenessProbeThatTimesOutRestartsOnlyItsContainer() async throws {
    var probed = container("probed")
    probed["livenessProbe"] = ["exec": ["command": ["sleep", "1000"]], "failureThreshold": 1]
    try await withPod(["containers": [probed, container("other")]]) { pod in
      try await waitForExits(2, of: pod)
      #expect(pod.exits.allSatisfy { $0.container == "probed" })
    }
  }

  @Test func terminatingPodRestartsNothingAndKillsAfterTheGracePeriod() async throws {
    try await withPod(podWhoseSidecarExitsOnSIGTERM) { pod in
      try await waitUntil("the application is ready") { pod.applicationOutput.contains("ready") }
      let deleted = ContinuousClock.now
      try await pod.delete(gracePeriod: .seconds(3))
      #expect(deleted.duration(to: .now) >= .seconds(3))
      #expect(pod.exits.map(\.container).sorted() == ["app", "sidecar"])
      #expect(pod.exits.contains { $0.container == "app" && $0.status == .signalled(SIGKILL) })
    }
  }

  @Test func deadNodeLeavesNoProcessBehind() async throws {
    try await withPod(["containers": [container("app", "sleep 1000 & echo $!; wait")]]) { pod in
      let child = try await eventually("the child starts") {
        pod.applicationOutput.compactMap { Int32($0) }.first
      }
      try await pod.killNode()
      // SIGKILL takes effect asynchronously. A zombie has no executable.
      try await waitUntil("the child is gone") { access("/proc/\(child)/exe", F_OK) != 0 }
    }
  }
}
