import AsyncHTTPClient
import Core
import FoundationEssentials
import LocalServers
import NIOCore
import NIOHTTP1

/// What the kubelet knows about one Pod.
struct PodState: Sendable {
  var events: [TimedPodEvent] = []
  /// The grace period, once the Pod is terminating. No container starts after that.
  var termination: Duration?
  var phase = PodPhase.pending
  /// The latest process of each container.
  var processes: [String: LocalProcess] = [:]
  /// The containers whose exit has not been recorded yet.
  var running: Set<String> = []
  /// The containers that have passed their postStart hook and their startup probe.
  var started: Set<String> = []
  /// The containers, other than hooks' sidecars, whose own command runs.
  var applications: Set<String> = []

  mutating func record(_ event: PodEvent) { events.append(TimedPodEvent(event: event, at: .now)) }
}

/// Starts, probes, restarts and stops the containers of one Pod, as the kubelet does.
///
/// See https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/.
struct PodWorker: Sendable {
  /// The kubelet never waits less than this between SIGTERM and SIGKILL.
  private static let minimumGracePeriod = Duration.seconds(2)

  let podName: String
  /// Init containers first, each list in order.
  let containers: [ContainerSpec]
  let restartPolicy: String
  let gracePeriod: Duration
  let sandbox: PodSandbox
  let kubelet: LocalKubelet
  let state = Observed(PodState())

  private var isEnding: Bool { Task.isCancelled || state.current.termination != nil }

  /// Runs the containers until the Pod has stopped.
  func run() async {
    let hasSucceeded = await withDiscardingTaskGroup { group in
      group.addTask { await stopContainersOnceEnding() }
      let hasSucceeded = await runContainers(sidecarsIn: &group)
      state.update { $0.termination = $0.termination ?? gracePeriod }
      return hasSucceeded
    }
    try? FileManager.default.removeItem(atPath: sandbox.directory)
    state.update { state in
      state.phase = hasSucceeded ? .succeeded : .failed
      state.record(.stopped)
    }
  }

  // MARK: - Starting

  /// Runs the init containers in order, and then the regular containers until they have finished.
  ///
  /// - Returns: Whether all containers except the native sidecars exited with 0.
  private func runContainers(sidecarsIn group: inout DiscardingTaskGroup) async -> Bool {
    for container in containers where container.kind != .regular {
      if container.kind == .nativeSidecar {
        group.addTask { await keepRunning(container) }
        _ = try? await state.first {
          $0.started.contains(container.name) || $0.termination != nil ? true : nil
        }
      } else if await keepRunning(container) != .exited(0) {
        return false
      }
      if isEnding { return false }
    }
    state.update { state in
      state.phase = .running
      state.record(.initialized)
    }
    return await withTaskGroup(of: Bool.self) { regular in
      for container in containers where container.kind == .regular {
        regular.addTask { await keepRunning(container) == .exited(0) }
      }
      var hasSucceeded = true
      for await isZero in regular where !isZero { hasSucceeded = false }
      return hasSucceeded
    }
  }

  /// Runs a container and restarts it according to the restart policy, unless the Pod is ending.
  ///
  /// - Returns: Its last exit status; `nil` if it never ran.
  @discardableResult
  private func keepRunning(_ container: ContainerSpec) async -> LocalProcess.ExitStatus? {
    let initialBackoff = kubelet.settings.restartBackoff
    var backoff = Duration.zero
    var status: LocalProcess.ExitStatus?
    while !isEnding {
      let start = ContinuousClock.now
      status = await runOnce(container)
      guard restarts(container, hasFailed: status != .exited(0)) else { break }
      // The ratios of the kubelet's 10 s, its maximum of 5 min, and its reset after 10 min.
      if start.duration(to: .now) > initialBackoff * 60 { backoff = .zero }
      _ = try? await withDeadline(backoff, "the Pod ends") {
        try await state.first { $0.termination }
      }
      backoff = min(max(backoff * 2, initialBackoff), initialBackoff * 30)
    }
    return status
  }

  private func restarts(_ container: ContainerSpec, hasFailed: Bool) -> Bool {
    switch container.kind {
    case .nativeSidecar: true
    case .initContainer: hasFailed && restartPolicy != "Never"
    case .regular: restartPolicy == "Always" || hasFailed && restartPolicy == "OnFailure"
    }
  }

  /// - Returns: The exit status; `nil` if the task was cancelled.
  private func runOnce(_ container: ContainerSpec) async -> LocalProcess.ExitStatus? {
    let process: LocalProcess
    do {
      try Data().write(to: URL(filePath: container.terminationLog))
      process = try await start(container.command, in: container)
    } catch {
      // The kubelet's StartError.
      recordExit(of: container, .exited(128), message: "\(error)")
      return .exited(128)
    }
    let isTooLate = state.update { state in
      state.processes[container.name] = process
      state.running.insert(container.name)
      if container.isHookSidecar { state.record(.sidecarStarted) }
      return state.termination != nil
    }
    if isTooLate { process.killSession() }
    return await withDiscardingTaskGroup { group in
      defer { group.cancelAll() }
      group.addTask { await runHookAndProbes(of: container) }
      if (try? await process.line(containing: ContainerSpec.startMarker)) != nil {
        state.update { state in
          if state.applications.isEmpty { state.record(.appRunning) }
          state.applications.insert(container.name)
        }
      }
      guard let status = try? await process.waitForExit() else { return nil }
      let message = try? String(contentsOfFile: container.terminationLog, encoding: .utf8)
      recordExit(of: container, status, message: message ?? "")
      return status
    }
  }

  private func start(_ command: [String], in container: ContainerSpec) async throws -> LocalProcess
  {
    let defaults = ["HOSTNAME": podName]
    return try await kubelet.processes.start(
      LocalProcess.Command(
        name: "\(podName)/\(container.name)", executable: command.first ?? "",
        arguments: Array(command.dropFirst()),
        environment: defaults.merging(container.environment) { $1 }))
  }

  private func recordExit(
    of container: ContainerSpec, _ status: LocalProcess.ExitStatus, message: String
  ) {
    state.update { state in
      state.running.remove(container.name)
      guard !container.isHookSidecar else { return state.record(.sidecarExited(status)) }
      if state.applications.remove(container.name) != nil, state.applications.isEmpty {
        state.record(.appStopped)
      }
      let exit = ContainerExit(container: container.name, status: status, message: message)
      state.record(.containerExited(exit))
    }
  }

  // MARK: - Hooks and probes

  /// Runs the postStart hook, the startup probe until it succeeds, and then the liveness probe. A
  /// failed hook or liveness probe stops only this container. Probes end when the Pod is ending.
  private func runHookAndProbes(of container: ContainerSpec) async {
    if let hook = container.postStart, await !succeeds(hook, in: container, within: .seconds(120)) {
      if !isEnding { await stop(container, within: gracePeriod) }
      return
    }
    while let probe = container.startupProbe, await !succeeds(probe, in: container) {
      if isEnding { return }
      try? await Task.sleep(for: kubelet.settings.probePeriod)
    }
    state.update { _ = $0.started.insert(container.name) }
    guard let probe = container.livenessProbe else { return }
    var failures = 0
    while failures < probe.failureThreshold {
      try? await Task.sleep(for: kubelet.settings.probePeriod)
      failures = await succeeds(probe, in: container) ? 0 : failures + 1
      if isEnding { return }
    }
    await stop(container, within: gracePeriod)
  }

  /// Probes once.
  func succeeds(_ probe: Probe, in container: ContainerSpec) async -> Bool {
    switch probe.action {
    case .http(let path, let port):
      let response = try? await kubelet.client.execute(
        HTTPClientRequest(url: "http://127.0.0.1:\(port)\(path)"),
        timeout: .seconds(Int64(probe.timeoutSeconds)))
      return response.map { (200..<400).contains($0.status.code) } ?? false
    case .exec(let command):
      return await succeeds(command, in: container, within: .seconds(probe.timeoutSeconds))
    }
  }

  private func succeeds(
    _ command: [String], in container: ContainerSpec, within limit: Duration
  ) async -> Bool {
    guard let process = try? await start(command, in: container) else { return false }
    defer { process.killSession() }
    let status = try? await withDeadline(limit, "it ends") { try await process.waitForExit() }
    return status == .exited(0)
  }

  // MARK: - Stopping

  /// Stops the native sidecars last, one at a time and in reverse order.
  private func stopContainersOnceEnding() async {
    guard let gracePeriod = try? await state.first(where: { $0.termination }) else { return }
    let deadline = ContinuousClock.now + gracePeriod
    await withDiscardingTaskGroup { group in
      for container in containers where container.kind != .nativeSidecar {
        group.addTask { await stop(container, within: deadline - .now) }
      }
    }
    for container in containers.reversed() where container.kind == .nativeSidecar {
      await stop(container, within: deadline - .now)
    }
  }

  /// Sends SIGTERM, and SIGKILL after the grace period. Returns once the exit has been recorded.
  private func stop(_ container: ContainerSpec, within gracePeriod: Duration) async {
    let name = container.name
    let process = state.update { state -> LocalProcess? in
      guard state.running.contains(name) else { return nil }
      if container.isHookSidecar { state.record(.sidecarTerminating) }
      return state.processes[name]
    }
    guard let process else { return }
    process.signal(.terminate)
    _ = try? await withDeadline(max(gracePeriod, Self.minimumGracePeriod), "\(name) exits") {
      try await process.waitForExit()
    }
    process.killSession()
    _ = try? await state.first { $0.running.contains(name) ? nil : true }
  }
}
