import GrantFile
import JSON
import PodContract

/// One guarded Pod, as its kubelet runs it.
///
/// The application's container starts without waiting for the sidecar's startup probe, as it does
/// after every restart. So only the supervisor keeps the application back.
// Confined to the scheduler's thread.
final class Pod: @unchecked Sendable {
  let name: String
  let uid: String
  /// The name that its sidecar reports. As in a StatefulSet, it can be that of a Pod that was deleted
  /// by force and still runs.
  let reportedName: String
  /// The name of its Job, or nil if it belongs to the ReplicaSet.
  let job: String?
  private(set) var node: Machine?
  private(set) var sidecar: SimulatedProcess?
  private(set) var container: GuardedContainer?
  private(set) var volume = SharedVolume()
  /// How often its node has started it with empty volumes.
  private(set) var boots = 0
  /// Whether the kubelet is stopping it, so that no container starts again.
  private(set) var isTerminating = false
  /// The label with which the controller says that the application cannot run, as the kubelet last saw
  /// it.
  private(set) var conditionLabel = ""
  /// Whether the application's container cannot start, as with a missing image.
  var cannotRun = false
  /// Until then, the application's container is being created.
  private let pullsImageUntil: Duration
  /// Until then, the kubelet neither reads the Pod nor reports its status.
  var unattendedUntil = Duration.zero
  /// Whether its `emptyDir` has data from a run of its application.
  var hasData = false
  /// The `emptyDir` of the webhook's volume for the first run, if it has added one.
  private let runsVolume: JSONValue?
  /// How the last sidecar has exited, if it gave a code.
  private var sidecarExitCode: Int32?
  private let settings: SidecarSettings
  private let cluster: Cluster
  private var isSyncPending = false

  /// - Parameter object: The admitted Pod.
  init(_ object: JSONValue, in cluster: Cluster) {
    let containers = ["initContainers", "containers"].flatMap {
      object[path: "spec", $0]?.array ?? []
    }
    let sidecar = containers.first { $0["name"]?.string == cluster.scenario.identity.containerName }
    guard let name = object[path: "metadata", "name"]?.string,
      let uid = object[path: "metadata", "uid"]?.string,
      let arguments = sidecar?["args"]?.array?.compactMap(\.string),
      let settings = SidecarSettings(containerArguments: arguments)
    else { preconditionFailure("the Pod has no sidecar: \(object)") }
    self.name = name
    self.uid = uid
    let owner = object[path: "metadata", "ownerReferences"]?.array?.first
    job = owner?["kind"] == "Job" ? owner?["name"]?.string : nil
    let taken = cluster.pods.filter { $0.object != nil }.map(\.reportedName)
    let predecessor = cluster.pods.last {
      $0.object == nil && !$0.isGone && !taken.contains($0.reportedName)
    }
    reportedName = (Bool.random() ? predecessor?.reportedName : nil) ?? name
    if reportedName != name { cluster.api.reusedNames[reportedName] = name }
    let runsName = JSONValue.string("\(cluster.scenario.identity.containerName)-runs")
    runsVolume =
      object[path: "spec", "volumes"]?.array?.first { $0["name"] == runsName }?["emptyDir"]
    self.settings = settings
    self.cluster = cluster
    pullsImageUntil = cluster.world.now + cluster.imagePullTime
  }

  private var world: World { cluster.world }
  private var object: JSONValue? { cluster.api.pods[name]?.object }
  private var mayStart: Bool { !isTerminating && node?.hasPower == true }
  private var hasStopped: Bool { isTerminating && sidecar == nil && container == nil }

  /// Whether its controller counts it as a replica.
  var isActive: Bool { object.map { $0[path: "metadata", "deletionTimestamp"] == nil } ?? false }
  /// Whether it was deleted by force, or its grace period is over.
  var isOverdue: Bool {
    guard let deletedAt = cluster.api.deletionTimes[name] else { return false }
    return object == nil || world.now >= deletedAt + .seconds(settings.gracePeriodSeconds)
  }
  var isGone: Bool { object == nil && (node == nil || hasStopped) }
  var validGrant: LocalGrant? {
    volume.grant.flatMap { $0.isValid(at: node?.now ?? .zero) ? $0 : nil }
  }
  /// Whether its supervisor would start the application now.
  var hasValidGrant: Bool { mayStart && validGrant != nil }

  // MARK: Starting

  func bind(to node: Machine) {
    guard isActive else { return }
    self.node = node
    cluster.api.pods.update(name) { $0[path: "spec", "nodeName"] = .string(node.name) }
    boot()
  }

  /// Starts the containers with empty memory volumes, at first and after the node has been off.
  func boot() {
    boots += 1
    let runs = runsVolume?["medium"] == nil ? volume.runs : nil
    volume = SharedVolume()
    if runsVolume != nil { volume.runs = runs ?? SharedVolume.Runs() }
    if cluster.scenario.scratch == .memory { hasData = false }
    sidecarExitCode = nil
    volume.onPublish = { [unowned self] in
      cluster.invariants.didPublishGrant(self)
      container?.grantDidChange()
    }
    volume.onRevoke = { [unowned self] in container?.grantDidChange() }
    let pullTime = max(pullsImageUntil - world.now, .zero)
    askKubelet(after: cluster.delay(0.05...0.5)) { self.startSidecar() }
    askKubelet(after: pullTime + cluster.delay(0.05...0.5)) { self.startContainer() }
    sync()
  }

  /// Runs a step of the kubelet after a delay, or later if the kubelet is stopped then.
  private func askKubelet(after delay: Duration, _ step: @escaping () -> Void) {
    world.after(delay) { [self] in
      guard let node, cluster.stoppedKubelets.contains(node.name) else { return step() }
      askKubelet(after: .seconds(1), step)
    }
  }

  private func startSidecar() {
    guard mayStart, sidecar == nil, let node else { return }
    let process = SimulatedProcess("\(name)/sidecar", .sidecar, on: node, in: world)
    sidecar = process
    volume.isTerminating = false
    process.onExit { [self] in
      sidecar = nil
      sidecarExitCode = process.exitCode
      world.timeline.record(process.name, "has exited")
      askKubelet(after: cluster.delay(0.01...0.5, probabilityOfLong: 0.2)) { self.startSidecar() }
      sync()
    }
    SidecarProgram(pod: self, settings: settings, cluster: cluster).run(in: process, volume: volume)
    sync()
  }

  private func startContainer() {
    guard mayStart, container == nil, !cannotRun, let node else { return }
    container = GuardedContainer(of: self, volume: volume, on: node, in: cluster)
    sync()
  }

  // MARK: Stopping

  func containerDidExit() {
    container = nil
    if isTerminating { sidecar?.terminate() }
    askKubelet(after: cluster.delay(0.01...0.5, probabilityOfLong: 0.2)) { self.startContainer() }
    sync()
  }

  /// Stops only the sidecar, as the kubelet does for a new image. It then starts again.
  func restartSidecar() {
    guard let sidecar else { return }
    volume.isTerminating = true
    sidecar.terminate()
    world.after(.seconds(settings.gracePeriodSeconds)) { sidecar.kill() }
  }

  /// Kills both containers at once.
  func kill() {
    sidecar?.kill()
    container?.exit("is killed with its Pod")
  }

  /// Stops the Pod for good. A native sidecar gets its signal after the application has exited.
  func terminate() {
    guard !exchange(&isTerminating, with: true) else { return }
    world.timeline.record(name, "terminates")
    volume.isTerminating = true
    if !cluster.scenario.usesNativeSidecar || container == nil { sidecar?.terminate() }
    container?.terminate()
    askKubelet(after: .seconds(settings.gracePeriodSeconds)) { [self] in
      container?.exit("is killed after its grace period")
      world.after(.seconds(2)) { self.sidecar?.kill() }
    }
    sync()
  }

  // MARK: The API server

  /// Has the kubelet read the Pod and report its status, as soon as it can reach the API server.
  func sync() {
    guard let node, !exchange(&isSyncPending, with: true) else { return }
    world.after(cluster.delay(0.005...0.2)) { [self] in
      isSyncPending = false
      guard node.hasPower else { return }
      guard cluster.canReachAPIServer(node), world.now >= unattendedUntil else {
        return _ = world.after(.seconds(1)) { self.sync() }
      }
      let label = object?[path: "metadata", "labels", cluster.scenario.identity.conditionLabel]
      conditionLabel = label?.string ?? ""
      // The Pod fails, and its Job no longer counts it.
      if isActive, object?[path: "spec", "activeDeadlineSeconds"] != nil {
        cluster.api.delete(pod: name, isForced: false)
      }
      if !isActive { terminate() }
      cluster.api.pods.update(name) { $0["status"] = status }
      if hasStopped { cluster.api.pods.remove(name) }
    }
  }

  private var status: JSONValue {
    func status(_ name: String, isRunning: Bool, waitingFor reason: String) -> JSONValue {
      let state: JSONValue =
        isRunning
        ? ["running": [:]]
        : isTerminating ? ["terminated": ["exitCode": 0]] : ["waiting": ["reason": .string(reason)]]
      return ["name": .string(name), "state": state, "ready": .bool(isRunning && hasValidGrant)]
    }
    var sidecarStatus = status(
      cluster.scenario.identity.containerName, isRunning: sidecar != nil,
      waitingFor: "CrashLoopBackOff")
    if let code = sidecarExitCode {
      sidecarStatus["lastState"] = ["terminated": ["exitCode": .number(String(code))]]
    }
    let applicationStatus = status(
      "app", isRunning: container != nil,
      waitingFor: cannotRun ? "ImagePullBackOff" : "ContainerCreating")
    let readiness = hasStopped ? "PodCompleted" : "ContainersNotReady"
    return [
      "phase": hasStopped ? "Succeeded" : "Running",
      "conditions": [
        ["type": "Initialized", "status": "True"],
        ["type": "ContainersReady", "reason": .string(readiness)],
      ],
      "containerStatuses": [sidecarStatus, applicationStatus],
    ]
  }
}
