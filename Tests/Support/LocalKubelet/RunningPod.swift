import AsyncHTTPClient
import Core
import FoundationEssentials
package import JSON
package import LocalServers
import NIOCore

/// A simulated Pod on its own node. Its containers are processes of this machine.
///
/// It lives as long as the ``LocalKubelet`` that created it.
package final class RunningPod: Sendable {
  package let name: String
  package let namespace: String
  package let uid: String
  /// The Pod as it was stored: after admission, with name, uid and node.
  package let object: JSONValue
  /// The admission warnings.
  package let warnings: [String]

  let worker: PodWorker
  var state: Observed<PodState> { worker.state }

  init(admitted pod: JSONValue, warnings: [String], by kubelet: LocalKubelet) throws {
    var pod = pod
    let metadata = pod["metadata"] ?? [:]
    let prefix = metadata["generateName"]?.string ?? "pod-"
    let names = kubelet.settings.naming?(prefix)
    let name = metadata["name"]?.string ?? names?.pod ?? "\(prefix)\(RandomName.suffix())"
    let node = names?.node ?? "node-of-\(name)"
    self.name = name
    namespace = metadata["namespace"]?.string ?? "default"
    let token = metadata["annotations"]?[PodRegistry.tokenAnnotation]?.string
    uid = (token == nil ? nil : metadata["uid"]?.string) ?? RandomName.uid()
    pod["metadata"]?["name"] = .string(name)
    pod["metadata"]?["uid"] = .string(uid)
    pod["spec"]?["nodeName"] = .string(node)
    object = pod
    self.warnings = warnings

    var sandbox = PodSandbox(
      directory: try kubelet.processes.newDirectory("pod"),
      executables: kubelet.settings.executables)
    sandbox.fields = [
      "metadata.name": name, "metadata.namespace": namespace, "metadata.uid": uid,
      "spec.nodeName": node, "status.podIP": "127.0.0.1", "status.hostIP": "127.0.0.1",
    ]
    let spec = pod["spec"] ?? [:]
    for volume in spec["volumes"]?.array ?? []
    where volume["emptyDir"] != nil || volume["projected"] != nil {
      let path = sandbox.volume(volume["name"]?.string ?? "")
      try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: false)
      if volume["projected"] != nil {
        try token?.write(toFile: "\(path)/token", atomically: false, encoding: .utf8)
      }
    }
    let initContainers = spec["initContainers"]?.array ?? []
    let containers = spec["containers"]?.array ?? []
    for port in (initContainers + containers).compactMap(ContainerSpec.probePort(of:)) {
      sandbox.ports[port] = try FreePort.next()
    }
    worker = PodWorker(
      podName: name,
      containers: initContainers.map { ContainerSpec($0, isInit: true, in: sandbox) }
        + containers.map { ContainerSpec($0, isInit: false, in: sandbox) },
      restartPolicy: spec["restartPolicy"]?.string ?? "Always",
      gracePeriod: .seconds(spec["terminationGracePeriodSeconds"]?.integer ?? 30),
      sandbox: sandbox, kubelet: kubelet)
    state.update { $0.record(.admitted) }
  }

  /// An annotation of the stored Pod.
  package func annotation(_ key: String) -> String? {
    object["metadata"]?["annotations"]?[key]?.string
  }

  /// Everything that happened so far, in order.
  package var events: [TimedPodEvent] { state.current.events }

  package var phase: PodPhase { state.current.phase }

  /// Whether the command of a container other than a hook's sidecar runs now.
  package var isAppRunning: Bool { !state.current.applications.isEmpty }

  /// The exits so far of containers other than hooks' sidecars, in order.
  package var exits: [ContainerExit] { events.compactMap(\.exit) }

  /// The TCP ports of the sidecars' probe servers, by container.
  package var probePorts: [String: Int] {
    worker.containers.reduce(into: [:]) { $0[$1.name] = $1.probePort }
  }

  /// The recent output of the hooks' sidecars since they were last started.
  package var sidecarOutput: [String] { processes(where: \.isHookSidecar).flatMap(\.output) }

  /// The recent output of the other containers since they were last started.
  package var applicationOutput: [String] { processes { !$0.isHookSidecar }.flatMap(\.output) }

  private func processes(where isSelected: (ContainerSpec) -> Bool) -> [LocalProcess] {
    let processes = state.current.processes
    return worker.containers.filter(isSelected).compactMap { processes[$0.name] }
  }

  /// Runs every readiness probe once, and returns whether all succeeded.
  package func passesReadinessProbes() async -> Bool {
    for container in worker.containers {
      guard let probe = container.readinessProbe else { continue }
      if await !worker.succeeds(probe, in: container) { return false }
    }
    return true
  }

  // MARK: - Waiting

  /// Waits until a supervisor has stopped a container because its lock or permit was lost.
  @discardableResult
  package func waitUntilFenced() async throws -> TimedPodEvent {
    try await wait("a container is fenced") { $0.first { $0.exit?.isFenced == true } }
  }

  /// Waits for the `count`-th occurrence of an event; at once if it already happened.
  ///
  /// Throws ``LocalServersError`` (`deadline`) with the events that did happen and the
  /// containers' last lines.
  @discardableResult
  package func wait(
    for event: PodEvent, count: Int = 1, within limit: Duration = .seconds(120)
  ) async throws -> TimedPodEvent {
    try await wait(within: limit, "\(event)") { events in
      let matches = events.filter { $0.event == event }
      return matches.count >= count ? matches[count - 1] : nil
    }
  }

  /// Waits until `match` returns a value for the events.
  package func wait<Value: Sendable>(
    within limit: Duration = .seconds(120), _ expectation: String,
    _ match: @escaping @Sendable ([TimedPodEvent]) -> Value?
  ) async throws -> Value {
    do {
      return try await withDeadline(limit, "Pod \(name): \(expectation)") { [state] in
        try await state.first { match($0.events) }
      }
    } catch let error as LocalServersError where error.kind == .deadline {
      let seen = events.map { "\($0.event)" }.joined(separator: ", ")
      let output = sidecarOutput.suffix(20) + applicationOutput.suffix(10)
      throw LocalServersError(
        .deadline,
        "\(error.message); seen: \(seen)\n\(output.joined(separator: "\n"))")
    }
  }

  // MARK: - Lock status

  /// Requests `/lock` from the sidecar named `container`, or from the first one.
  ///
  /// - Throws: ``LocalKubeletError`` (`sidecar`) if it does not respond in time.
  package func lock(of container: String? = nil) async throws -> SidecarLock {
    let sidecar = container ?? worker.containers.first(where: \.isHookSidecar)?.name ?? ""
    guard let port = probePorts[sidecar] else {
      throw LocalKubeletError(.sidecar, "Pod \(name) has no sidecar \(sidecar) on a TCP port")
    }
    do {
      let response = try await worker.kubelet.client.execute(
        HTTPClientRequest(url: "http://127.0.0.1:\(port)/lock"),
        timeout: .seconds(Int64(worker.kubelet.settings.requestTimeoutSeconds)))
      let body = try await response.body.collect(upTo: 64 << 10)
      let json = try JSONValue(parsing: Array(body.readableBytesView))
      return SidecarLock(
        key: json["key"]?.string, held: json["held"]?.bool ?? false,
        fencingToken: json["fencingToken"]?.integer,
        expiresAt: json["expiresAt"]?.string,
        json: json)
    } catch {
      try Task.checkCancellation()
      throw LocalKubeletError(.sidecar, "the sidecar of Pod \(name) does not respond: \(error)")
    }
  }

  // MARK: - Termination and faults

  /// Starts the Pod's termination: SIGTERM to the other containers, then to the native sidecars in
  /// reverse order, and SIGKILL after `gracePeriod`, which defaults to the Pod's own.
  package func terminate(gracePeriod: Duration? = nil) {
    state.update { $0.termination = gracePeriod ?? worker.gracePeriod }
  }

  /// Terminates the Pod and returns once nothing of it runs.
  package func delete(gracePeriod: Duration? = nil) async throws {
    terminate(gracePeriod: gracePeriod)
    try await wait(for: .stopped, within: (gracePeriod ?? worker.gracePeriod) + .seconds(120))
  }

  /// Simulates a node failure: kills all of the Pod's processes with SIGKILL.
  ///
  /// A supervised application has its own session, and is killed by its supervisor's watchdog. A
  /// container's exit is recorded only once all its processes have closed their output.
  package func killNode() async throws {
    // First, so that no sidecar can react to SIGTERM or to the end of its application.
    signalSidecars(.stop)
    state.update { state in
      guard state.events.last?.event != .stopped else { return }
      state.termination = .zero
      state.record(.nodeDied)
    }
    for process in processes(where: { _ in true }) { process.killSession() }
    try await wait(for: .stopped)
  }

  /// Sends a signal to the hooks' sidecars only. If they exit, the kubelet starts them again.
  package func signalSidecars(_ signal: LocalProcess.Signal) {
    for process in processes(where: \.isHookSidecar) { process.signal(signal) }
  }

  /// Sends SIGSTOP to the hooks' sidecars only, and returns once they have stopped.
  package func freezeSidecars() async throws {
    for process in processes(where: \.isHookSidecar) { try await process.suspend() }
  }

  /// Kills the hooks' sidecars only; the kubelet starts them again with the same arguments.
  package func killSidecar() { signalSidecars(.kill) }
}

extension TimedPodEvent {
  fileprivate var exit: ContainerExit? {
    if case .containerExited(let exit) = event { exit } else { nil }
  }
}

/// A sidecar's response to `GET /lock`.
package struct SidecarLock: Sendable, Hashable {
  package let key: String?
  package let held: Bool
  package let fencingToken: Int?
  /// As the sidecar writes it: RFC 3339, nil while it does not hold the lock.
  package let expiresAt: String?
  /// The whole response body.
  package let json: JSONValue
}
