import AsyncHTTPClient
import Core
package import JSON
package import LocalServers
import NIOCore

/// A simulated Pod on its own node, with real sidecar processes.
///
/// It lives as long as the ``LocalKubelet`` that created it.
package final class RunningPod: Sendable {
  struct State: Sendable {
    var events: [TimedPodEvent] = []
    var ending: Ending?
    var sidecars: [String: LocalProcess] = [:]
    var applications: [String: LocalProcess] = [:]
    /// Application containers that ended and do not start again.
    var finished: Set<String> = []
    var applicationsRun = false
  }

  /// Why the Pod's containers are being stopped.
  enum Ending: Sendable {
    /// All containers will restart.
    case restart
    /// The Pod is terminating.
    case stop
  }

  package let name: String
  package let namespace: String
  package let uid: String
  /// The Pod as it was stored: after admission, with name, uid and node.
  package let object: JSONValue
  /// The admission warnings.
  package let warnings: [String]

  let containers: [ContainerSpec]
  /// Where the sidecars' probe servers listen, by container.
  package let probePorts: [String: Int]
  /// The substitute for the Pod's `/dev/shm`.
  private let sharedDirectory: String
  private let kubelet: LocalKubelet
  let state = Observed(State())

  init(admitted pod: JSONValue, warnings: [String], by kubelet: LocalKubelet) throws {
    var pod = pod
    let metadata = pod["metadata"] ?? [:]
    name =
      metadata["name"]?.string
      ?? "\(metadata["generateName"]?.string ?? "pod-")\(RandomName.suffix())"
    namespace = metadata["namespace"]?.string ?? "default"
    uid = RandomName.uid()
    pod["metadata"]?["name"] = .string(name)
    pod["metadata"]?["uid"] = .string(uid)
    pod["spec"]?["nodeName"] = .string("node-of-\(name)")
    object = pod
    self.warnings = warnings
    sharedDirectory = try kubelet.processes.newDirectory("shared")
    self.kubelet = kubelet
    var containers = ContainerSpec.all(
      in: pod,
      fields: [
        "metadata.name": name, "metadata.namespace": namespace, "metadata.uid": uid,
        "spec.nodeName": "node-of-\(name)", "status.podIP": "127.0.0.1",
        "status.hostIP": "127.0.0.1",
      ])
    var ports: [String: Int] = [:]
    var moves: [Int: Int] = [:]
    for index in containers.indices where containers[index].isHookSidecar {
      guard let move = try containers[index].moveProbe() else { continue }
      ports[containers[index].name] = move.to
      moves[move.from] = move.to
    }
    for index in containers.indices {
      let probe = containers[index].livenessProbe
      containers[index].livenessProbe =
        probe?.port.flatMap { port in
          moves[port].map { probe?.moved(from: port, to: $0) }
        } ?? nil
    }
    self.containers = containers
    probePorts = ports
    record(.admitted)
  }

  /// An annotation of the stored Pod.
  package func annotation(_ key: String) -> String? {
    object["metadata"]?["annotations"]?[key]?.string
  }

  /// Everything that happened so far, in order.
  package var events: [TimedPodEvent] { state.current.events }

  /// Whether application containers run now.
  package var isAppRunning: Bool { state.current.applicationsRun }

  /// The sidecars' recent output, for failure messages.
  package var sidecarOutput: [String] {
    state.current.sidecars.values.flatMap(\.output)
  }

  /// Waits for the `count`-th occurrence of an event; at once if it already happened.
  ///
  /// Throws ``LocalServersError`` (`deadline`) with the events that did happen and the sidecar's
  /// last lines.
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
      throw LocalServersError(
        .deadline,
        "\(error.message); seen: \(seen)\n\(sidecarOutput.suffix(20).joined(separator: "\n"))")
    }
  }

  private func record(_ event: PodEvent) {
    state.update { $0.events.append(TimedPodEvent(event: event, at: .now)) }
  }

  // MARK: - Lock status

  /// Requests `/lock` from the sidecar named `container`, or from the first one.
  ///
  /// - Throws: ``LocalKubeletError`` (`sidecar`) if it does not respond in time.
  package func lock(of container: String? = nil) async throws -> SidecarLock {
    let sidecar = container ?? containers.first(where: \.isHookSidecar)?.name ?? ""
    guard let port = probePorts[sidecar] else {
      throw LocalKubeletError(.sidecar, "Pod \(name) has no sidecar \(sidecar) on a TCP port")
    }
    do {
      let response = try await kubelet.client.execute(
        HTTPClientRequest(url: "http://127.0.0.1:\(port)/lock"),
        timeout: .seconds(Int64(kubelet.settings.requestTimeoutSeconds)))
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

  // MARK: - Termination

  /// Deletes the Pod as a kubelet does: SIGTERM to the applications (and to a sidecar that is an
  /// ordinary container), then to the sidecars in reverse order; SIGKILL when the grace period is
  /// over. Returns once nothing of it runs.
  ///
  /// Without `gracePeriod` the Pod's own counts.
  package func delete(gracePeriod: Duration? = nil) async throws {
    let grace = gracePeriod ?? self.gracePeriod
    state.update { $0.ending = .stop }
    guard grace > .zero else { return try await killAll() }
    let end = ContinuousClock.now + grace
    terminateSidecars { !$0.isGate }
    await stopApplications(within: grace)
    terminateSidecars(where: \.isGate)
    do {
      try await wait(for: .stopped, within: max(end - .now, .zero))
    } catch is LocalServersError {
      try await killAll()
    }
  }

  /// Lets the applications end by themselves, successfully, as those of a Job do; the sidecars get
  /// SIGTERM, and the Pod stops.
  package func finishApplications() {
    state.update { $0.ending = .stop }
    for process in state.current.applications.values { process.signal(.kill) }
    recordApplicationsStopped()
    terminateSidecars { _ in true }
  }

  /// Simulates a node failure: kills all of the Pod's processes with SIGKILL.
  package func killNode() async throws {
    state.update { state in
      state.ending = .stop
      state.events.append(TimedPodEvent(event: .nodeDied, at: .now))
    }
    try await killAll()
  }

  /// Sends a signal to the sidecars only. After `.kill` the kubelet starts them again.
  package func signalSidecars(_ signal: LocalProcess.Signal) {
    for process in state.current.sidecars.values { process.signal(signal) }
  }

  /// Sends SIGSTOP to the sidecars only, and returns once they have stopped.
  package func freezeSidecars() async throws {
    for process in state.current.sidecars.values { try await process.suspend() }
  }

  /// Kills the sidecars only (SIGKILL); the kubelet starts them again with the same arguments.
  package func killSidecar() { signalSidecars(.kill) }

  /// The Pod's `terminationGracePeriodSeconds`.
  package var gracePeriod: Duration {
    .seconds(object["spec"]?["terminationGracePeriodSeconds"]?.integer ?? 30)
  }

  private func killAll() async throws {
    let current = state.current
    for process in current.applications.values { process.signal(.kill) }
    for process in current.sidecars.values { process.signal(.kill) }
    recordApplicationsStopped()
    try await wait(for: .stopped)
  }

  private func terminateSidecars(where isSelected: (ContainerSpec) -> Bool) {
    for container in containers.reversed() where container.isHookSidecar && isSelected(container) {
      guard let process = state.current.sidecars[container.name] else { continue }
      if process.signal(.terminate) { record(.sidecarTerminating) }
    }
  }

  /// Sends SIGTERM to the applications and waits for their end; SIGKILL after `limit`.
  private func stopApplications(within limit: Duration = .seconds(2)) async {
    let processes = Array(state.current.applications.values)
    for process in processes { process.signal(.terminate) }
    let ended: Void? = try? await withDeadline(limit, "the applications end") {
      for process in processes { _ = try await process.waitForExit() }
    }
    if ended == nil {
      for process in processes { try? await process.kill() }
    }
    recordApplicationsStopped()
  }

  // MARK: - Supervision

  /// Runs the containers until the Pod stops, as a kubelet does.
  func supervise() async {
    repeat {
      state.update { state in
        if state.ending == .restart { state.ending = nil }
        state.finished = []
      }
      await withDiscardingTaskGroup { group in
        for container in containers where !container.isGate && container.isHookSidecar {
          group.addTask {
            await self.superviseSidecar(container, from: self.startSidecar(container))
          }
        }
        await startInOrder(&group)
      }
    } while state.current.ending == .restart && !Task.isCancelled
    recordApplicationsStopped()
    record(.stopped)
  }

  /// Starts the native sidecars in order, waiting for each startup probe, and then the
  /// applications.
  private func startInOrder(_ group: inout DiscardingTaskGroup) async {
    for container in containers where container.isGate {
      let process = await startSidecar(container)
      group.addTask { await self.superviseSidecar(container, from: process) }
      if let probe = container.startupProbe { await passes(probe) }
      if isEnding { return }
    }
    record(.gateOpen)
    let applications = containers.filter { !$0.isInit && !$0.isHookSidecar }
    if kubelet.settings.applications == .run {
      for container in applications {
        await startApplication(container)
        group.addTask { await self.superviseApplication(container, of: applications) }
      }
    }
    recordApplicationsStarted()
    for probe in applications.compactMap(\.livenessProbe) {
      group.addTask { await self.runLivenessProbe(by: probe) }
    }
  }

  private var isEnding: Bool { Task.isCancelled || state.current.ending != nil }

  private func passes(_ probe: Probe) async {
    while !isEnding {
      let passed = await probe.succeeds(
        with: kubelet.client, executables: kubelet.settings.executables, in: kubelet.processes)
      if passed { return }
      try? await Task.sleep(for: kubelet.settings.probePeriod)
    }
  }

  // MARK: - Sidecars

  /// Restarts a sidecar whenever it exits, until the Pod terminates.
  private func superviseSidecar(_ container: ContainerSpec, from first: LocalProcess?) async {
    var next = first
    while let process = next {
      let status = try? await process.waitForExit()
      guard let status else {
        process.signal(.kill)
        return
      }
      record(.sidecarExited(status))
      if case .exited(let code) = status, container.restartAllCodes.contains(code), !isEnding {
        return await restartAll()
      }
      await pauseBeforeRestart()
      next = isEnding ? nil : await startSidecar(container)
    }
  }

  private func startSidecar(_ container: ContainerSpec) async -> LocalProcess? {
    var environment = container.environment
    environment["SHARED_DIRECTORY"] = sharedDirectory
    let command = LocalProcess.Command(
      name: "\(name)/\(container.name)", executable: kubelet.settings.executables[container.hook],
      arguments: container.arguments, environment: environment)
    guard let process = try? await kubelet.processes.start(command) else { return nil }
    let ending = state.update { state in
      state.sidecars[container.name] = process
      state.events.append(TimedPodEvent(event: .sidecarStarted, at: .now))
      return state.ending
    }
    if ending != nil { process.signal(.terminate) }
    return process
  }

  /// Ends every container, so that all start again from the first init container on.
  private func restartAll() async {
    let sidecars = state.update { state in
      if state.ending == nil { state.ending = .restart }
      return Array(state.sidecars.values)
    }
    await stopApplications()
    for sidecar in sidecars { sidecar.signal(.kill) }
  }

  /// Waits for the restart backoff, or until the Pod terminates.
  private func pauseBeforeRestart() async {
    _ = try? await withDeadline(kubelet.settings.restartBackoff, "the Pod ends") { [state] in
      try await state.first { $0.ending != nil ? true : nil }
    }
  }

  // MARK: - Applications

  private func startApplication(_ container: ContainerSpec) async {
    let words = container.command + container.arguments
    guard let executable = words.first, !isEnding else { return }
    var environment = container.environment
    environment["HOSTNAME"] = name
    let process = try? await kubelet.processes.start(
      LocalProcess.Command(
        name: "\(name)/\(container.name)", executable: executable,
        arguments: Array(words.dropFirst()), environment: environment))
    let ending = state.update { state in
      state.applications[container.name] = process
      return state.ending
    }
    if ending != nil { process?.signal(.kill) }
  }

  /// Restarts an application container according to the restart policy, and terminates the Pod when
  /// all of them have finished.
  private func superviseApplication(_ container: ContainerSpec, of all: [ContainerSpec]) async {
    let policy = object["spec"]?["restartPolicy"]?.string ?? "Always"
    while let process = state.current.applications[container.name] {
      guard let status = try? await process.waitForExit() else { return }
      if isEnding { return }
      guard policy == "Always" || policy == "OnFailure" && status != .exited(0) else { break }
      await pauseBeforeRestart()
      if isEnding { return }
      await startApplication(container)
      recordApplicationsStarted()
    }
    let allFinished = state.update { state in
      state.finished.insert(container.name)
      return state.finished.count == all.count
    }
    if allFinished { finishApplications() }
  }

  /// Stops the applications whenever their liveness probe fails, and starts them again (the fence
  /// `liveness`). All of them, as one lost lock fails all their probes.
  private func runLivenessProbe(by probe: Probe) async {
    while !isEnding {
      let isAlive = await probe.succeeds(
        with: kubelet.client, executables: kubelet.settings.executables, in: kubelet.processes)
      if !isAlive, !isEnding, isAppRunning {
        await stopApplications()
        await pauseBeforeRestart()
        if kubelet.settings.applications == .record { recordApplicationsStarted() }
      }
      try? await Task.sleep(for: kubelet.settings.probePeriod)
    }
  }

  private func recordApplicationsStarted() {
    state.update { state in
      guard state.ending == nil, !state.applicationsRun else { return }
      state.applicationsRun = true
      state.events.append(TimedPodEvent(event: .appRunning, at: .now))
    }
  }

  private func recordApplicationsStopped() {
    state.update { state in
      guard state.applicationsRun else { return }
      state.applicationsRun = false
      state.events.append(TimedPodEvent(event: .appStopped, at: .now))
    }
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
