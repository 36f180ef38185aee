/// A fault that nobody repairs, or that outlasts what it has caused. Applications must run again
/// within a stated time all the same.
struct LastingFault {
  private static let forever = Duration.seconds(86_400)
  /// How long one Pod that cannot start keeps a lock or permit that another Pod wants.
  private static let turn = Duration.seconds(25)

  let cluster: Cluster
  let nemesis: Nemesis

  private var scenario: Scenario { cluster.scenario }

  /// Injects one of them into a healthy cluster.
  func run() async throws {
    guard let holder = cluster.invariants.running.randomElement(), let node = holder.node else {
      return
    }
    switch Int.random(in: 0..<(cluster.witness == nil ? 8 : 12)) {
    case 0: try await stopKubeletAndApplication(of: holder, on: node)
    case 1: try await stopKubeletAndDeletePods(on: node)
    case 2: try await stopKubeletsOfWaiters(behind: holder)
    case 3: try await powerOff(node)
    case 4: try await breakImage(of: holder)
    case 5: try await pullImagesSlowly()
    case 6: try await forceDeleteUnseenPods(on: node)
    case 7: try await deletePodsWithoutWebhooks()
    case 8, 9: try await loseHolderAndWitness(on: node)
    default: try await replaceNodes(ofHolder: node)
    }
  }

  private func sleep(_ duration: Duration) async throws {
    try await cluster.world.scheduler.sleep(for: duration)
  }

  /// Makes sure that as many Pods on other nodes want to run as `node` has.
  private func addPods(inPlaceOf node: Machine) {
    cluster.replicas += cluster.activePods.count { $0.node === node }
  }

  private func stopKubeletAndApplication(of holder: Pod, on node: Machine) async throws {
    nemesis.stopKubelet(of: node, for: Self.forever)
    addPods(inPlaceOf: node)
    holder.container?.exit("has crashed")
    try await cluster.expectHolders(
      within: Self.turn * scenario.replicas, after: "the end of a kubelet and its application")
  }

  /// Holders and waiters must survive until they are deleted.
  private func stopKubeletAndDeletePods(on node: Machine) async throws {
    nemesis.stopKubelet(of: node, for: Self.forever)
    cluster.invariants.protectsWaiters = true
    try await sleep(.seconds(Int.random(in: 1...90)))
    cluster.invariants.protectsWaiters = false
    let isForced = Bool.random()
    nemesis.record("the Pods of \(node.name) are deleted\(isForced ? " by force" : "")")
    for pod in cluster.activePods where pod.node === node {
      cluster.api.delete(pod: pod.name, isForced: isForced)
    }
    try await cluster.expectHolders(
      within: .seconds(scenario.gracePeriodSeconds) + Self.turn * 2,
      after: "the deletion of Pods without a kubelet")
  }

  /// No leader ever sees these Pods again.
  private func forceDeleteUnseenPods(on node: Machine) async throws {
    let outage = Duration.seconds(60)
    nemesis.stopKubelet(of: node, for: Self.forever)
    crashWebhooks(for: outage, losesPower: false)
    nemesis.record("the Pods of \(node.name) are deleted by force")
    for pod in cluster.activePods where pod.node === node {
      cluster.api.delete(pod: pod.name, isForced: true)
    }
    try await sleep(outage)
    try await cluster.expectHolders(
      within: max(scenario.lifetime, .seconds(scenario.gracePeriodSeconds)) + Self.turn * 2,
      after: "the return of the webhooks")
  }

  private func stopKubeletsOfWaiters(behind holder: Pod) async throws {
    let waiter = cluster.activePods.first { $0.validGrant == nil && $0.node !== holder.node }
    guard let node = waiter?.node else { return }
    nemesis.stopKubelet(of: node, for: Self.forever)
    addPods(inPlaceOf: node)
    nemesis.record("\(holder.name) is deleted")
    cluster.api.delete(pod: holder.name, isForced: false)
    try await cluster.expectHolders(
      within: Self.turn * scenario.replicas, after: "a handover to a Pod without a kubelet")
  }

  private func powerOff(_ node: Machine) async throws {
    nemesis.record("\(node.name) has no power")
    // Without further Pods, only an eviction can bring a lock's application back.
    if scenario.kind.hook == .semaphore || scenario.kind.store == .leases {
      addPods(inPlaceOf: node)
    }
    cluster.setPower(of: node, false)
    try await cluster.expectHolders(
      within: scenario.lifetime * 1.01 + Self.turn, after: "the loss of a node")
  }

  /// The failover takes the outage tolerance, unless an operator confirms that the node is off.
  private func loseHolderAndWitness(on node: Machine) async throws {
    guard let witness = cluster.witness else { return }
    nemesis.record("\(node.name) has no power")
    addPods(inPlaceOf: node)
    cluster.setPower(of: node, false)
    nemesis.replace(witness, after: .seconds(10))
    try await sleep(.seconds(15))
    var limit = scenario.tolerance
    if .random() {
      nemesis.record("\(node.name) is marked as out of service")
      cluster.markAsOutOfService(node)
      limit = max(scenario.lifetime, .seconds(30))
    }
    try await cluster.expectHolders(
      within: limit * 1.01 + Self.turn, after: "the loss of a node and a witness")
  }

  /// A cloud replaces the nodes of the holder and its witness, or those of all replicas. The new
  /// replicas can come later than the outage tolerance.
  private func replaceNodes(ofHolder node: Machine) async throws {
    guard let witness = cluster.witness else { return }
    let delay = Duration.random(seconds: 1...30)
    let downtime = delay * 2 + oneOf(.zero, scenario.tolerance * 2)
    nemesis.replace(node: node, deletingAfter: delay)
    for host in oneOf([witness], cluster.webhooks.hosts) {
      nemesis.replaceNode(of: host, deletingAfter: delay, downtime: downtime)
    }
    try await sleep(downtime)
    try await cluster.expectHolders(
      within: max(scenario.lifetime * 1.02, .seconds(30)) + .seconds(15),
      after: "the replacement of the nodes of a holder and its witness")
  }

  private func breakImage(of holder: Pod) async throws {
    nemesis.record("\(holder.name)/app can never run again")
    holder.cannotRun = true
    holder.container?.exit("has crashed")
    try await cluster.expectHolders(within: Self.turn, after: "the failure of an application")
    // The broken Pod must not take a turn at the next handover.
    try await sleep(.seconds(Int.random(in: 40...100)))
    guard let next = cluster.invariants.running.randomElement() else { return }
    nemesis.record("\(next.name) is deleted")
    cluster.api.delete(pod: next.name, isForced: false)
    try await cluster.expectHolders(within: .seconds(10), after: "a handover beside a broken Pod")
  }

  /// `Invariants` checks that no Pod gives way.
  private func pullImagesSlowly() async throws {
    cluster.imagePullTime = .seconds(Int.random(in: 20...90))
    nemesis.record("all Pods are replaced, and images are slow")
    deleteAllPods()
    try await cluster.expectHolders(
      within: cluster.imagePullTime + Self.turn, after: "a slow image pull began")
  }

  private func deletePodsWithoutWebhooks() async throws {
    let outage = Duration.seconds(180)
    crashWebhooks(for: outage, losesPower: .random())
    nemesis.record("all Pods are deleted")
    deleteAllPods()
    try await sleep(outage)
    try await cluster.expectHolders(within: .seconds(15), after: "the return of the webhooks")
  }

  /// Sometimes new Pods take their place, which are not the witnesses that the old ones were.
  private func crashWebhooks(for outage: Duration, losesPower: Bool) {
    let areReplaced = Bool.random()
    for host in cluster.webhooks.hosts {
      nemesis.crash(host, for: outage, losesPower: losesPower)
      if areReplaced { cluster.webhooks.eraseVolume(of: host) }
    }
  }

  private func deleteAllPods() {
    for pod in cluster.activePods.reversed() { cluster.api.delete(pod: pod.name, isForced: false) }
  }
}
