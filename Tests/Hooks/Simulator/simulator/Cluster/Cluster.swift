import Core
import FoundationEssentials
import JSON
import Kubernetes
import PodContract

/// A Kubernetes cluster with one hook, its store, three nodes, and a guarded ReplicaSet and Jobs.
// Confined to the scheduler's thread.
final class Cluster: @unchecked Sendable {
  private static let unreachableTaint: JSONValue = [
    "key": "node.kubernetes.io/unreachable", "effect": "NoExecute",
  ]

  let world: World
  let scenario: Scenario
  let api: APIServer
  let stores: Stores
  let webhooks: Webhooks
  private(set) var nodes: [Machine]
  let invariants: Invariants
  /// For the Pods' real files.
  let directory: URL
  private(set) var pods: [Pod] = []
  var replicas: Int
  /// Until then, kubelets and applications are sometimes slow, and some admitted Pods are not
  /// created.
  var troubledUntil = Duration.zero
  /// Whether a later admission step refuses the next Pod that the webhook admits.
  var refusesNextPod = false
  /// The names of the nodes whose kubelets are silent, while their Pods' network works.
  var stoppedKubelets: Set<String> = []
  /// How long new Pods wait for their application's image.
  var imagePullTime = Duration.zero
  private let hasSlowComponents = Bool.random(probability: 0.7)
  private var lastPod = 0
  private var lastNode = 2
  /// The seconds for which each node has not reported.
  private var silence: [Int]

  init(_ scenario: Scenario, directory: URL, in world: World) {
    self.scenario = scenario
    self.directory = directory
    self.world = world
    replicas = scenario.replicas
    api = APIServer(in: world)
    stores = Stores(scenario, api: api, in: world)
    webhooks = Webhooks(scenario, stores: stores, api: api, directory: directory, in: world)
    nodes = (0..<3).map { Machine("node-\($0)", world.scheduler) }
    silence = nodes.map { _ in 0 }
    invariants = Invariants(scenario, in: world)
    api.onPodChange = { [unowned self] name in pods.first { $0.name == name }?.sync() }
    api.onEviction = invariants.didEvict
    api.onLockEnd = invariants.didEndLock
    for node in nodes { register(node.name) }
    for host in webhooks.hosts { register(webhooks.node(of: host)) }
    monitorNodes()
  }

  /// The ReplicaSet's Pods that are not being deleted.
  var activePods: [Pod] { pods.filter { $0.isActive && $0.job == nil } }
  var witness: Host? { api.witness.map { webhooks.chooseHost(at: $0) } }
  /// Whether as many applications run as may, and all belong to Pods that stay.
  var isFull: Bool {
    invariants.running.count == scenario.limit
      && invariants.running.allSatisfy { $0.isActive && $0.job == nil }
  }

  /// Fails the simulation unless ``isFull`` becomes true in time.
  func expectHolders(within limit: Duration, after event: String) async throws {
    let deadline = world.now + limit
    while !isFull, world.now < deadline { try await world.scheduler.sleep(for: .milliseconds(250)) }
    if !isFull { failLiveness(limit, after: event) }
  }

  func failLiveness(_ limit: Duration, after event: String) {
    let idle = pods.filter { pod in !pod.isGone && !invariants.running.contains { $0 === pod } }
    world.fail(
      "\(scenario.limit) applications must run steadily \(limit.inSeconds) s after \(event), and"
        + " \(invariants.running.count) run now; idle: \(idle.map(\.name).joined(separator: ", "))")
  }

  /// How long a step takes: a number of seconds in `range`, or in troubled times up to a minute.
  func delay(_ range: ClosedRange<Double>, probabilityOfLong: Double = 0.03) -> Duration {
    let usual = Duration.random(seconds: range)
    guard world.now < troubledUntil, hasSlowComponents, .random(probability: probabilityOfLong)
    else { return usual }
    return max(usual, min(.random(seconds: 0.1...60), troubledUntil - world.now))
  }

  // MARK: Nodes

  func canReachAPIServer(_ node: Machine) -> Bool {
    let network = world.network
    return node.hasPower && !stoppedKubelets.contains(node.name) && api.host.isResponsive
      && network.partitionTime(from: node, to: api.host.machine) == nil
      && network.partitionTime(from: api.host.machine, to: node) == nil
  }

  func setPower(of node: Machine, _ hasPower: Bool) {
    guard exchange(&node.hasPower, with: hasPower) != hasPower else { return }
    for pod in pods where pod.node === node {
      if hasPower { pod.boot() } else { pod.kill() }
    }
  }

  /// Creates a Node, as its kubelet does.
  func register(_ name: String) {
    let isTainted = nodes.firstIndex { $0.name == name }.map { silence[$0] >= 10 } ?? false
    let spec: JSONValue = ["taints": isTainted ? [Self.unreachableTaint] : []]
    api.nodes.put(["metadata": ["name": .string(name)], "spec": spec], as: name)
  }

  /// Turns a node off for good. A new one with another name takes its place at once.
  ///
  /// - Parameter delay: When the cloud deletes the old Node. Its Pods are collected after twice this.
  func replace(_ node: Machine, deletingAfter delay: Duration) {
    guard let index = nodes.firstIndex(where: { $0 === node }) else { return }
    setPower(of: node, false)
    nodes[index] = Machine(newNodeName(), world.scheduler)
    silence[index] = 0
    register(nodes[index].name)
    world.after(delay) { self.api.nodes.remove(node.name) }
    world.after(delay * 2) { [self] in
      for pod in pods where pod.node === node {
        api.delete(pod: pod.name, isForced: true)
        pod.terminate()
      }
    }
  }

  /// Gives a replica's next process a new Node, and deletes the old one after `delay`.
  func replaceNode(of replica: Host, deletingAfter delay: Duration) {
    let old = webhooks.node(of: replica)
    webhooks.move(replica, to: newNodeName())
    register(webhooks.node(of: replica))
    world.after(delay) { self.api.nodes.remove(old) }
  }

  func isInUse(node name: String) -> Bool {
    nodes.contains { $0.name == name } || webhooks.hosts.contains { webhooks.node(of: $0) == name }
  }

  private func newNodeName() -> String {
    lastNode += 1
    return "node-\(lastNode)"
  }

  func markAsOutOfService(_ node: Machine) {
    let taint: JSONValue = ["key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"]
    api.nodes.update(node.name) {
      $0[path: "spec", "taints"] = .array(($0[path: "spec", "taints"]?.array ?? []) + [taint])
    }
  }

  /// Taints the nodes that have not reported for 10 seconds, which is sooner than Kubernetes does.
  private func monitorNodes() {
    world.after(.seconds(1)) { self.monitorNodes() }
    guard api.host.isResponsive else { return }
    for node in nodes { reportBoot(of: node, as: node.name) }
    for host in webhooks.hosts { reportBoot(of: host.machine, as: webhooks.node(of: host)) }
    for (index, node) in nodes.enumerated() {
      let wasTainted = silence[index] >= 10
      silence[index] = canReachAPIServer(node) ? 0 : silence[index] + 1
      guard wasTainted != (silence[index] >= 10) else { continue }
      if !wasTainted { invariants.didBecomeUnreachable(node) }
      api.nodes.update(node.name) {
        $0[path: "spec", "taints"] = wasTainted ? [] : [Self.unreachableTaint]
      }
    }
  }

  /// A kubelet can start its Pods before it has reported a new boot.
  private func reportBoot(of machine: Machine, as name: String) {
    let reported = api.nodes[name]?.object[path: "status", "nodeInfo", "bootID"]?.string
    guard reported != machine.bootID, canReachAPIServer(machine), .random(probability: 0.3) else {
      return
    }
    report(machine, as: name)
  }

  /// Writes a machine's boot into its Node.
  func report(_ machine: Machine, as name: String) {
    let info: JSONValue = ["bootID": .string(machine.bootID), "systemUUID": .string(name)]
    api.nodes.update(name) { $0["status"] = ["nodeInfo": info] }
  }

  // MARK: Pods

  /// Returns whether the Pod was admitted.
  func createPod(from template: JSONValue) async -> Bool {
    lastPod += 1
    let name = "pod-\(lastPod)"
    var manifest = template
    manifest[path: "metadata", "name"] = .string(name)
    var admitted = await webhooks.admit(manifest)
    // The API server calls a webhook again if a later one has changed the Pod.
    if let pod = admitted, .random(probability: 0.2) { admitted = await webhooks.admit(pod) }
    guard var object = admitted else { return false }
    if exchange(&refusesNextPod, with: false) {
      world.timeline.record(name, "is refused by a later admission step")
      return false
    }
    guard (try? await world.scheduler.sleep(for: delay(0.001...0.02))) != nil else { return false }
    object[path: "metadata", "uid"] = .string(api.newUID())
    object[path: "metadata", "creationTimestamp"] = api.timestamp
    api.pods.put(object, as: name)
    let pod = Pod(object, in: self)
    pods.removeAll(where: \.isGone)
    pods.append(pod)
    invariants.pods = pods
    schedule(pod)
    return true
  }

  private func schedule(_ pod: Pod) {
    world.after(delay(0.01...0.2)) { [self] in
      guard let spec = api.pods[pod.name]?.object["spec"] else { return }
      guard spec["schedulingGates"]?.array?.isEmpty != false,
        let node = nodes.filter(canReachAPIServer).randomElement()
      else { return schedule(pod) }
      if spec["nodeSelector"] != nil {
        let condition: JSONValue = ["type": "PodScheduled", "reason": "Unschedulable"]
        return api.pods.update(pod.name) { $0["status"] = ["conditions": [condition]] }
      }
      world.timeline.record(pod.name, "is created, and scheduled to \(node.name)")
      pod.bind(to: node)
    }
  }
}
