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

  /// A native sidecar that exits with 42, which asks for a restart of all containers.
  private func restartingSidecar(after script: String) -> JSONValue {
    var sidecar = sidecar("sidecar", "\(script); exit 42")
    sidecar["volumeMounts"] = [["name": "shared", "mountPath": "/shared"]]
    sidecar["args"] = ["/shared"]
    sidecar["restartPolicyRules"] = [
      ["action": "RestartAllContainers", "exitCodes": ["operator": "In", "values": [42]]]
    ]
    return sidecar
  }

  /// A Pod whose sidecar exits once its application, which ignores SIGTERM, runs `signal`.
  private func podWhoseSidecarExits(on signal: String) -> JSONValue {
    var app = container("app", "\(signal); echo ready; while :; do sleep 0.05; done")
    app["volumeMounts"] = [["name": "shared", "mountPath": "/shared"]]
    app["args"] = ["/shared"]
    return [
      "volumes": [["name": "shared", "emptyDir": [:]]], "containers": [app],
      "initContainers": [restartingSidecar(after: "until rm $0/go; do sleep 0.05; done")],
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

  @Test(arguments: [false, true])
  func restartAllContainersNeedsSupport(isSupported: Bool) async throws {
    try await withPod(podWhoseSidecarExits(on: "touch $0/go")) {
      $0.supportsRestartAllContainers = isSupported
    } body: { pod in
      if isSupported {
        try await pod.wait(for: .initialized, count: 2)
        #expect(pod.exits.prefix(2).map(\.container) == ["sidecar", "app"])
      } else {
        try await waitForExits(1, of: pod)
        try await pod.delete()
        #expect(pod.events.count { $0.event == .initialized } == 1)
      }
    }
  }

  @Test func terminatingPodRestartsNothingAndKillsAfterTheGracePeriod() async throws {
    try await withPod(podWhoseSidecarExits(on: "trap 'touch $0/go' TERM")) {
      $0.supportsRestartAllContainers = true
    } body: { pod in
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
