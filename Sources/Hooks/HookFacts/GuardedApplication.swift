import GrantFile
import JSON
import Kubernetes
import PodContract
import PodInjection

/// Reads from a Pod's status what the containers under the hook's supervisor are doing. ``ManagedPod`` keeps the
/// answers, and nothing else derives them.
package struct GuardedApplication {
  /// How far the guarded containers have come.
  package enum Progress: Sendable, Comparable {
    /// None has been created.
    case absent
    /// One has been created, but its supervisor may still hold it back.
    case created
    /// One has ended, and others run or it restarts.
    case hasRun
    /// None will run again, although the sidecar may not have stopped yet.
    case failed
    case succeeded
  }

  /// What the guarded containers are doing now. A supervisor also runs while it waits for the key.
  package enum Activity: Sendable {
    /// None runs, and none has failed.
    case idle
    /// One runs, and the main container is not down after a failure.
    case running
    /// The main container is down after a failure, and another one runs.
    case mainFailed
    /// They have failed, or an init container that has failed holds them back. A container that is being
    /// created is no failure.
    case failed
  }

  /// The runs of the guarded containers, apart from native sidecars.
  package struct Runs: Sendable, Hashable {
    /// When one last ended, in Unix milliseconds by the node's clock.
    package let endedAt: Int?
    /// Whether only init containers have been created, and none of those has failed.
    package let isInitializing: Bool
    /// Whether a regular container waits, although the init containers are done.
    package let lacksContainer: Bool
    /// Set if the last run of the main container, or of an init container, ended in a crash.
    package let crash: Crash?
    /// Whether the main container runs. Its supervisor may still hold it back.
    package let isMainRunning: Bool
    /// Whether any guarded container runs, here including native sidecars.
    package let isAnyRunning: Bool
  }

  /// A run that has ended in a failure of its own.
  package struct Crash: Sendable, Hashable {
    package let container: String
    /// In Unix milliseconds by the node's clock, in whole seconds.
    package let endedAt: Int?
  }

  /// A running container for which the Pod's start waits.
  package enum SlowContainer: Sendable, Hashable {
    /// An init container.
    case unfinished(String)
    case unready(String)
  }

  private struct Spec {
    var isGuarded = false
    var isNativeSidecar = false
    var hasStartupProbe = false
    let policy: RestartPolicy
  }

  /// Whether the Pod runs until it is deleted, because it or a guarded container restarts after a success.
  let neverEnds: Bool
  private let pod: KubernetesPod
  /// The init and regular containers that have a status, in the order of the spec.
  private let containers: [(status: ContainerStatus, spec: Spec)]
  /// The guarded container that `kubectl` takes by default, or else the first. It is no init container.
  private let mainName: String?
  /// Whether a container can still make the kubelet restart all others.
  private let mayRestartPod: Bool

  /// - Parameter supervisor: The path of the hook's supervisor in the containers.
  /// - Throws: `JSONError` if a field that it reads appears twice.
  init(_ pod: KubernetesPod, supervisor: String) throws(JSONError) {
    var specs: [String: Spec] = [:]
    var regular: [String] = []
    for isInit in [true, false] {
      for node in try pod.containerSpecs(areInit: isInit) {
        let name = try node.field("name")?.string ?? ""
        let command = try node.field("command")?.elements ?? []
        // In a pre-pull container, the supervisor starts nothing.
        let isPrePull = command.count == 2 && command[1].isString("prepare")
        var spec = Spec(policy: try RestartPolicy(of: node, podPolicy: pod.restartPolicy))
        spec.isGuarded = !isPrePull && command.contains { $0.isString(supervisor) }
        spec.isNativeSidecar = try node.field("restartPolicy")?.string == "Always" && isInit
        spec.hasStartupProbe = try node.field("startupProbe") != nil
        specs[name] = spec
        if spec.isGuarded, !isInit { regular.append(name) }
      }
    }
    let unknown = Spec(policy: try RestartPolicy(of: nil, podPolicy: pod.restartPolicy))
    let containers = pod.containers.filter { !$0.isEphemeral }.map {
      (status: $0, spec: specs[$0.name] ?? unknown)
    }
    self.pod = pod
    self.containers = containers
    mainName = try MainContainer.name(of: pod, among: regular)
    neverEnds = RestartPolicy.neverEnds(
      podPolicy: pod.restartPolicy, guarded: regular.compactMap { specs[$0]?.policy })
    mayRestartPod = containers.contains { status, spec in
      guard case .terminated(let code) = status.state else {
        return spec.policy.restartsPod(after: nil)
      }
      return spec.policy.restartsPod(after: code)
    }
  }

  var progress: Progress {
    if pod.phase == .succeeded { return .succeeded }
    if pod.phase == .failed { return .failed }
    let guarded = guarded
    let regular = guarded.filter { !$0.status.isInit }
    if !regular.isEmpty, !regular.contains(where: canRun) {
      return regular.allSatisfy { $0.status.state == .terminated(exitCode: 0) }
        ? .succeeded : .failed
    }
    if guarded.contains(where: { $0.status.latestTermination != nil }) { return .hasRun }
    return guarded.allSatisfy { $0.status.state == .waiting(hasRun: false) } ? .absent : .created
  }

  var activity: Activity {
    if hasFailed { return .failed }
    let own = guarded.filter { !$0.spec.isNativeSidecar }.map(\.status)
    guard own.contains(where: { $0.state == .running }) else { return .idle }
    return own.contains { $0.name == mainName && $0.hasFailed } ? .mainFailed : .running
  }

  /// Whether the application has ended for good, although another container keeps the Pod running.
  ///
  /// A guarded native sidecar is part of the application for as long as one of the user's containers runs.
  var hasFinished: Bool {
    guard !neverEnds, pod.isInitialized, pod.phase == .running || pod.phase == .pending else {
      return false
    }
    let left = containers.filter { !$0.status.isInit && canRun($0) }
    guard !left.isEmpty, !left.contains(where: \.spec.isGuarded) else { return false }
    let hasHelper = guarded.contains(where: \.spec.isNativeSidecar)
    return !hasHelper || left.allSatisfy { InjectedContainers.contains($0.status.name) }
  }

  /// Whether each guarded container has exited with 0, and none has started again.
  var haveAllSucceeded: Bool {
    !guarded.isEmpty && guarded.allSatisfy { $0.status.state == .terminated(exitCode: 0) }
  }

  /// The name of a guarded container whose last run ended in a crash.
  var crashedContainer: String? { (mainCrash ?? guarded.last(where: hasCrashed))?.status.name }

  /// The container, guarded or not, that runs and keeps the Pod from being Ready.
  var slowContainer: SlowContainer? {
    let running = containers.filter {
      $0.status.state == .running && !HookIdentity.isSidecarName($0.status.name)
    }
    if let first = running.first(where: { $0.status.isInit && !$0.spec.isNativeSidecar }) {
      return .unfinished(first.status.name)
    }
    let names = running.filter { !$0.status.isReady }.map(\.status.name)
    return ContainerRoles.main(among: names, default: mainName).map(SlowContainer.unready)
  }

  /// The name of a container, guarded or not, that has crashed and has not become ready since.
  var unrecoveredContainer: String? {
    containers.first {
      !$0.status.isReady && !HookIdentity.isSidecarName($0.status.name) && hasCrashed($0)
    }?.status.name
  }

  var runs: Runs {
    let own = guarded.filter { !$0.spec.isNativeSidecar }
    let statuses = own.map(\.status)
    let isWaiting = statuses.contains { if case .waiting = $0.state { !$0.isInit } else { false } }
    return Runs(
      endedAt: statuses.compactMap(\.latestTermination).max { $0.finishedAt < $1.finishedAt }?
        .endedAt,
      isInitializing: statuses.allSatisfy {
        $0.isInit ? $0.latestTermination?.exitCode ?? 0 == 0 : $0.state == .waiting(hasRun: false)
      }, lacksContainer: pod.isInitialized && isWaiting,
      crash: mainCrash.map {
        Crash(container: $0.status.name, endedAt: $0.status.latestTermination?.endedAt)
      }, isMainRunning: statuses.contains { $0.name == mainName && $0.state == .running },
      isAnyRunning: guarded.contains { $0.status.state == .running })
  }

  /// Whether the kubelet has come as far as it can without a lock or permit: it has created all containers,
  /// or waits at a sidecar's startup probe or in a guarded init container.
  var isPrepared: Bool {
    let waitsInInit = containers.contains { status, spec in
      let holdsBack = HookIdentity.isSidecarName(status.name) && spec.hasStartupProbe
      return status.isInit && status.state == .running && (spec.isGuarded || holdsBack)
    }
    // An unguarded container may fail for as long as the application does not run.
    let areCreated = containers.allSatisfy { status, spec in
      status.state == .running || status.latestTermination != nil && !spec.isGuarded
    }
    return waitsInInit || pod.isInitialized && areCreated
  }

  private var guarded: [(status: ContainerStatus, spec: Spec)] {
    containers.filter(\.spec.isGuarded)
  }

  private var mainCrash: (status: ContainerStatus, spec: Spec)? {
    guarded.last { status, spec in
      let isDecisive = status.name == mainName || (status.isInit && !spec.isNativeSidecar)
      return isDecisive && hasCrashed((status, spec))
    }
  }

  private var hasFailed: Bool {
    guard pod.isInitialized else {
      // Init containers start in order.
      return pod.containers.last { $0.isInit && !$0.isPending }?.hasFailed == true
    }
    let regular = guarded.map(\.status).filter { !$0.isInit }
    let mayRun = regular.contains { $0.state == .running || $0.isPending }
    return !mayRun && regular.contains(where: \.hasFailed)
  }

  /// Whether a container runs, or the kubelet may still start it.
  private func canRun(_ container: (status: ContainerStatus, spec: Spec)) -> Bool {
    if mayRestartPod { return true }
    switch container.status.state {
    case .running: return true
    case .terminated(let code): return container.spec.policy.restarts(after: code)
    case .waiting:
      return container.status.latestTermination == nil || !container.spec.policy.isNever
    }
  }

  /// Whether a container's last run ended in a failure of its own. For a regular container that restarts
  /// even then, so is an exit with 0, as after a failed liveness probe.
  private func hasCrashed(_ container: (status: ContainerStatus, spec: Spec)) -> Bool {
    guard let end = container.status.latestTermination, !end.wasLost else { return false }
    if end.exitCode == 0 {
      return !container.status.isInit && container.spec.policy.restarts(after: 0)
    }
    let supervisorCodes = [SupervisorDirectory.fencedExitCode, SupervisorDirectory.restartExitCode]
    return !supervisorCodes.contains { $0 == end.exitCode }
  }
}
