import Core
import JSON
@testable import StoreAPI

/// Injects faults into a cluster.
///
/// It uses only a few kinds of faults at a time, because one kind can hide another (Groce et al.,
/// "Swarm Testing", 2012).
// Confined to the scheduler's thread.
final class Nemesis: @unchecked Sendable {
  private enum Fault: CaseIterable {
    case unreliableServer, partition, staleWatch, overloadAPIServer, slowWrites
    case pauseServer, crashServer, terminateServer, powerOffServer, replaceServer
    case pauseSidecar, crashSidecar, restartSidecar, crashApplication, restartContainers
    case deletePod, forceDeletePod, collectPod, rejectPod, refusePod, breakApplication, fillVolume
    case replacePods, powerOffNode, replaceNode, stopKubelet, moveClock, moveEtcdLeader,
      deleteLeases
  }

  private let cluster: Cluster
  private let statistics: Statistics
  private let messages: MessageFaults
  /// The share of the time in which only grants are stalled. Only Redlock has partial grants.
  private let grantShare: Double
  /// The earliest time at which each webhook starts again, by name.
  private var downUntil: [String: Duration] = [:]
  /// Whether the Node of a machine that may be running is missing.
  private var isNodeMissing = false

  init(_ cluster: Cluster, _ statistics: Statistics) {
    self.cluster = cluster
    self.statistics = statistics
    let hasVotes = cluster.scenario.kind.hook == .lock && cluster.stores.redis.count > 1
    grantShare = hasVotes ? 0.4 : 0.1
    messages = MessageFaults(lifetime: cluster.scenario.lifetime, statistics, in: cluster.world)
    cluster.world.network.injector = messages
    messages.provokeHandover = { [unowned self] in deleteHolder() }
    messages.hasHolder = { [invariants = cluster.invariants] in !invariants.running.isEmpty }
    for host in cluster.webhooks.hosts { restartAfterExit(host) }
  }

  private var world: World { cluster.world }

  /// Injects faults until the end of `scope`, when all of them are over.
  func run(_ scope: FaultScope) async throws {
    while world.now < scope.end {
      let end = world.now + scope.limit(.seconds(Int.random(in: 20...80)))
      if scope.spared.isEmpty, .random(probability: grantShare) {
        try await stallGrants(until: end, scope)
      } else if scope.spared.isEmpty, .random(probability: 0.4), cluster.witness != nil,
        let holder = cluster.invariants.running.first
      {
        messages.removeTraps()
        try await WitnessChain(holder: holder, nemesis: self, cluster: cluster, scope: scope).run()
      } else if scope.spared.isEmpty, .random(probability: 0.3),
        let holder = cluster.invariants.running.randomElement()
      {
        messages.removeTraps()
        try await FaultChain(holder: holder, nemesis: self, cluster: cluster, scope: scope).run()
      } else {
        try await mixFaults(until: end, scope)
      }
    }
  }

  private func mixFaults(until end: Duration, _ scope: FaultScope) async throws {
    let faults = Fault.allCases.shuffled().prefix(oneOf(1, 2, 2, 3, 5, 12))
    let seconds = oneOf(0.5, 0.5, 1, 2, 4)
    messages.chooseTraps(in: scope)
    while world.now < end {
      messages.setTrap()
      if let fault = faults.randomElement() { inject(fault, scope) }
      let pause = Duration.microseconds(Int(.random(in: 0...2e6) * seconds))
      try await world.scheduler.sleep(for: scope.limit(pause))
    }
  }

  /// Causes one handover after another, and lets each stall run its course undisturbed.
  private func stallGrants(until end: Duration, _ scope: FaultScope) async throws {
    messages.aimAtGrants(in: scope)
    while world.now < end || messages.pausedClients > 0 && world.now < scope.end {
      messages.setTrap()
      if messages.pausedClients == 0 { deleteHolder() }
      try await world.scheduler.sleep(for: scope.limit(.seconds(Int.random(in: 5...12))))
    }
  }

  private func deleteHolder() {
    if let holder = cluster.invariants.running.first(where: \.isActive) {
      delete(holder, .deletePod)
    }
  }

  private func inject(_ fault: Fault, _ scope: FaultScope) {
    let duration = scope.limit(.random(seconds: 0.05...oneOf(5, 30, 150)))
    switch fault {
    case .partition: partition(for: duration, scope)
    case .unreliableServer, .pauseServer, .crashServer, .terminateServer, .powerOffServer,
      .replaceServer:
      if let host = scope.hosts.randomElement() { inject(fault, into: host, for: duration) }
    case .staleWatch:
      guard let webhook = cluster.webhooks.hosts.randomElement(), scope.includes(webhook.process)
      else { return }
      stallWatches(of: webhook, for: duration)
    case .overloadAPIServer:
      guard scope.includes(cluster.api.host.process), world.now >= cluster.api.overloadedUntil
      else { return }
      record("the API server is overloaded", for: duration)
      cluster.api.overloadedUntil = world.now + duration
    case .slowWrites:
      if scope.includes(cluster.api.host.process), cluster.api.writeDelay == .zero {
        delayWrites(by: .random(seconds: 0.5...25), inCommit: .random(), for: duration)
      }
    case .replacePods, .powerOffNode, .replaceNode, .stopKubelet, .moveClock, .moveEtcdLeader,
      .deleteLeases:
      if scope.spared.isEmpty { injectIntoCluster(fault, for: duration) }
    case .refusePod:
      if exchange(&cluster.refusesNextPod, with: true) { return }
      record("the next Pod will be refused after the webhook")
    default:
      // Holders are few, but most of the protocol concerns them.
      let candidates = (cluster.pods + cluster.invariants.running).filter(scope.includes)
      if let pod = candidates.randomElement() { inject(fault, into: pod, for: duration) }
    }
  }

  func record(_ text: @autoclosure () -> String, for duration: Duration? = nil) {
    statistics.faults += 1
    world.timeline.record("fault", text() + (duration.map { " for \($0.inSeconds) s" } ?? ""))
  }

  // MARK: Servers

  func pause(_ process: SimulatedProcess, for duration: Duration) {
    guard process.isAlive, !process.isPaused else { return }
    record("\(process.name) is paused", for: duration)
    process.pause()
    world.after(duration) { process.resume() }
  }

  func crash(_ host: Host, for duration: Duration, losesPower: Bool = false) {
    let process = host.process
    guard process.isAlive else { return }
    record("\(host.name) \(losesPower ? "has no power" : "is down")", for: duration)
    downUntil[host.name] = world.now + duration
    host.machine.hasPower = !losesPower
    process.kill()
    if process.role == .server { world.after(duration) { host.restart() } }
  }

  func terminate(_ webhook: Host, gracePeriod: Duration) {
    let process = webhook.process
    guard process.isAlive else { return }
    record("\(webhook.name) gets SIGTERM, and SIGKILL after \(gracePeriod.inSeconds) s")
    process.terminate()
    world.after(gracePeriod) { process.kill() }
  }

  /// Kills a webhook. The Pod that follows has its address, but not its files.
  func replace(_ webhook: Host, after duration: Duration) {
    crash(webhook, for: duration, losesPower: .random())
    cluster.world.timeline.record(webhook.name, "has lost its files")
    cluster.webhooks.eraseVolume(of: webhook)
  }

  /// A webhook can also exit by itself, or be killed in the middle of a request.
  private func restartAfterExit(_ host: Host) {
    host.process.onExit { [self] in
      let delay = (downUntil[host.name] ?? .zero) - world.now
      world.after(max(delay, .milliseconds(100))) { [self] in
        host.restart()
        restartAfterExit(host)
      }
    }
  }

  private func inject(_ fault: Fault, into host: Host, for duration: Duration) {
    switch fault {
    case .unreliableServer:
      record("the network of \(host.name) is unreliable", for: duration)
      messages.makeUnreliable(host, for: duration)
    case .pauseServer: pause(host.process, for: duration)
    case .terminateServer where host.process.role == .webhook:
      terminate(host, gracePeriod: duration)
    case .replaceServer where host.process.role == .webhook: replace(host, after: duration)
    default: crash(host, for: duration, losesPower: fault == .powerOffServer)
    }
  }

  func isolate(_ machine: Machine, for duration: Duration) {
    record("\(machine.name) is cut off", for: duration)
    world.network.cut(from: machine, to: nil, for: duration)
    world.network.cut(from: nil, to: machine, for: duration)
  }

  func separate(_ client: Machine, from server: Machine, for duration: Duration) {
    record("\(client.name) cannot reach \(server.name)", for: duration)
    world.network.cut(from: client, to: server, for: duration)
    world.network.cut(from: server, to: client, for: duration)
  }

  /// The server's replies are lost, but it still gets the client's requests.
  func dropReplies(from server: Machine, to client: Machine, for duration: Duration) {
    record("the replies from \(server.name) to \(client.name) are lost", for: duration)
    world.network.cut(from: server, to: client, for: duration)
  }

  func delayReplies(to client: Machine?, by delay: Duration, for duration: Duration) {
    record(
      "the replies to \(client?.name ?? "all clients") take \(delay.inSeconds) s", for: duration)
    messages.delayReplies(to: client, by: delay, for: duration)
  }

  /// Drops a node's requests of one kind to the store API, or their replies.
  func drop(
    _ operation: StoreOperation, replies: Bool = false, of node: Machine, for duration: Duration
  ) {
    let subject = replies ? "replies to" : "requests for"
    record("the \(subject) \(operation.path) of \(node.name) are lost", for: duration)
    messages.add(
      .init(
        operation: operation.path, isReply: replies, client: node, end: world.now + duration,
        delaysOne: false))
  }

  /// Holds a node's next request of one kind back, until `duration` has passed from now.
  func delayNext(_ operation: StoreOperation, of node: Machine, for duration: Duration) {
    record("the next request for \(operation.path) of \(node.name) is late", for: duration)
    messages.add(
      .init(
        operation: operation.path, isReply: false, client: node, end: world.now + duration,
        delaysOne: true))
  }

  func stallWatches(of webhook: Host, for duration: Duration) {
    guard cluster.api.stallWatches(of: webhook.process, for: duration) else { return }
    record("the watches of \(webhook.name) are stale", for: duration)
  }

  func delayWrites(by delay: Duration, inCommit: Bool, for duration: Duration) {
    cluster.api.isCommitSlow = inCommit
    let step = inCommit ? "commit" : "admission"
    record("the \(step) of each write takes \(delay.inSeconds) s", for: duration)
    cluster.api.writeDelay = delay
    world.network.reportsEveryClose = true
    world.after(duration) { [self] in
      cluster.api.writeDelay = .zero
      world.network.reportsEveryClose = false
    }
  }

  func stopKubelet(of node: Machine, for duration: Duration) {
    guard cluster.stoppedKubelets.insert(node.name).inserted else { return }
    record("the kubelet of \(node.name) is stopped", for: duration)
    world.after(duration) { self.cluster.stoppedKubelets.remove(node.name) }
  }

  private func partition(for duration: Duration, _ scope: FaultScope) {
    guard let server = scope.hosts.randomElement()?.machine else { return }
    let clients = cluster.nodes + cluster.webhooks.hosts.map(\.machine)
    guard let client = clients.randomElement(), client !== server else { return }
    guard .random(probability: 0.6) else {
      return isolate(scope.spared.isEmpty ? oneOf(client, server) : server, for: duration)
    }
    for (source, destination) in oneOf(
      [(client, server)], [(server, client)], [(client, server), (server, client)])
    {
      world.timeline.record("network", "\(source.name) cannot reach \(destination.name)")
      world.network.cut(from: source, to: destination, for: duration)
    }
    record("\(client.name) and \(server.name) are partitioned", for: duration)
  }

  // MARK: Nodes

  func powerOff(_ node: Machine, for duration: Duration) {
    guard node.hasPower else { return }
    record("\(node.name) has no power", for: duration)
    cluster.setPower(of: node, false)
    world.after(duration) { self.cluster.setPower(of: node, true) }
  }

  /// A cloud ends a machine, and deletes its Node after `delay`.
  func replace(node: Machine, deletingAfter delay: Duration) {
    guard node.hasPower else { return }
    record("\(node.name) is replaced, and deleted after \(delay.inSeconds) s")
    cluster.replace(node, deletingAfter: delay)
  }

  /// The same for a replica's machine. The next replica starts after `downtime`.
  func replaceNode(of webhook: Host, deletingAfter delay: Duration, downtime: Duration) {
    record(
      "\(cluster.webhooks.node(of: webhook)) of \(webhook.name) is replaced, and deleted after \(delay.inSeconds) s"
    )
    replace(webhook, after: downtime)
    cluster.replaceNode(of: webhook, deletingAfter: delay)
  }

  /// Deletes the Node of a machine that runs on. The guarantees allow that for only one at a time.
  func delete(runningNode name: String, for duration: Duration) {
    guard cluster.isInUse(node: name), !exchange(&isNodeMissing, with: true) else { return }
    record("\(name) is deleted, although its machine runs", for: duration)
    cluster.api.nodes.remove(name)
    world.after(duration) { [self] in
      if cluster.isInUse(node: name) { cluster.register(name) }
      isNodeMissing = false
    }
  }

  /// Makes a replica's cache lack Nodes that exist, as if they had joined since its watch began to lag.
  func hide(nodes names: [String], from webhook: Host, for duration: Duration) {
    let nodes = cluster.api.nodes
    let existing = names.compactMap { name in nodes[name].map { (name, $0.object) } }
    for (name, _) in existing { nodes.remove(name) }
    record("\(webhook.name) does not see \(names.joined(separator: " and "))", for: duration)
    nodes.withholdEvents(from: webhook.process, for: duration)
    for (name, object) in existing { nodes.put(object, as: name) }
  }

  // MARK: Pods

  private func inject(_ fault: Fault, into pod: Pod, for duration: Duration) {
    switch fault {
    case .pauseSidecar: if let sidecar = pod.sidecar { pause(sidecar, for: duration) }
    case .crashSidecar: crashSidecar(of: pod)
    case .restartSidecar where pod.sidecar != nil:
      record("\(pod.name)/sidecar gets SIGTERM")
      pod.restartSidecar()
    case .crashApplication where pod.container != nil:
      record("\(pod.name)/app crashes")
      pod.container?.exit("has crashed")
    case .restartContainers where pod.sidecar != nil:
      record("\(pod.name)/app crashes, and its sidecar gets SIGTERM")
      pod.container?.exit("has crashed")
      pod.restartSidecar()
    case .breakApplication where pod.isActive && !pod.cannotRun:
      record("\(pod.name)/app cannot run, and the Pod is deleted", for: duration)
      pod.cannotRun = true
      pod.container?.exit("has crashed")
      world.after(duration) { self.cluster.api.delete(pod: pod.name, isForced: false) }
    case .fillVolume where pod.sidecar != nil && !pod.volume.isFull:
      record("the volume of \(pod.name) is full", for: duration)
      let volume = pod.volume
      volume.isFull = true
      world.after(duration) { volume.isFull = false }
    case .deletePod, .forceDeletePod, .collectPod, .rejectPod:
      guard pod.isActive else { return }
      if fault != .deletePod, .random() {
        record("the kubelet of \(pod.name) hangs", for: duration)
        pod.unattendedUntil = world.now + duration
      }
      delete(pod, fault)
    default: break
    }
  }

  func crashSidecar(of pod: Pod) {
    guard let sidecar = pod.sidecar else { return }
    record("\(sidecar.name) crashes")
    sidecar.kill()
  }

  /// Two of these statuses suggest that the Pod has stopped, although it may still run.
  private func delete(_ pod: Pod, _ fault: Fault) {
    switch fault {
    case .collectPod:
      record("\(pod.name) is marked as failed and deleted by the garbage collector")
      cluster.api.pods.update(pod.name) { $0[path: "status", "phase"] = "Failed" }
    case .rejectPod:
      record("\(pod.name) is rejected by its kubelet, and deleted")
      cluster.api.pods.update(pod.name) {
        $0["status"] = ["phase": "Failed", "reason": "OutOfcpu"]
      }
    default: record("\(pod.name) is deleted\(fault == .forceDeletePod ? " by force" : "")")
    }
    cluster.api.delete(pod: pod.name, isForced: fault == .forceDeletePod || fault == .collectPod)
  }

  // MARK: The cluster

  private func injectIntoCluster(_ fault: Fault, for duration: Duration) {
    switch fault {
    case .replacePods where cluster.invariants.running.contains(where: \.isActive):
      record("all holders are deleted")
      for pod in cluster.invariants.running { cluster.api.delete(pod: pod.name, isForced: false) }
    case .powerOffNode:
      guard let node = cluster.nodes.filter(\.hasPower).randomElement() else { return }
      powerOff(node, for: duration)
      if .random(probability: 0.3), let witness = cluster.witness {
        replace(witness, after: duration)
      }
    case .replaceNode:
      guard
        let node = (Bool.random() ? cluster.invariants.running.first?.node : nil)
          ?? cluster.nodes.randomElement()
      else { return }
      replace(node: node, deletingAfter: duration / 2)
      if .random(), let witness = cluster.witness {
        replaceNode(of: witness, deletingAfter: duration * .random(in: 0...1), downtime: duration)
      }
    case .stopKubelet:
      if let node = cluster.nodes.randomElement() { stopKubelet(of: node, for: duration) }
    case .moveClock:
      let machines = cluster.nodes + cluster.webhooks.hosts.map(\.machine)
      guard let machine = machines.randomElement() else { return }
      let jump = Duration.random(seconds: 1...3600) * oneOf(-1, 1)
      record("the time of day of \(machine.name) is off by \(jump.inSeconds) s", for: duration)
      machine.skew += jump
      world.after(duration) { machine.skew -= jump }
    case .moveEtcdLeader where cluster.scenario.kind.store == .etcd:
      record("etcd holds an election")
      cluster.stores.etcd?.elect()
    case .deleteLeases where cluster.scenario.kind.store == .leases:
      record("all Leases are deleted")
      cluster.api.deleteAllLeases()
    default: break
    }
  }
}
