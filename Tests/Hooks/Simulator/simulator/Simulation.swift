import Core
import FoundationEssentials

/// The course of one seed, with its checks of liveness:
///
/// 1. Handovers in a healthy cluster.
/// 2. A ``Batch`` of Jobs.
/// 3. Faults of any kind, in which only safety must hold, and the recovery from them.
/// 4. Faults that must not stop a holder.
/// 5. A replacement of all Pods, which shows that nothing has leaked.
/// 6. A ``LastingFault``.
// Confined to the scheduler's thread.
final class Simulation: @unchecked Sendable {
  struct Outcome {
    let scenario: Scenario
    /// The invariant that was broken.
    let violation: String?
    let timeline: [String]
  }

  /// From a Pod's deletion until the next application runs, in a healthy cluster.
  private static let handoverTime = Duration.seconds(6)
  /// What a recovery may take after everything that the faults left in the store has expired.
  private static let recoveryTime = Duration.seconds(30)
  /// By a lock's expiration, as in docs/concepts/guarantees.md.
  private static let toleratedOutages: [Duration: Duration] = [
    .seconds(15): .seconds(6), .seconds(30): .seconds(15), .seconds(60): .seconds(45),
  ]

  private let cluster: Cluster
  private let nemesis: Nemesis
  private var isFinished = false

  private var world: World { cluster.world }
  private var scenario: Scenario { cluster.scenario }
  private var invariants: Invariants { cluster.invariants }

  /// - Parameter directory: An empty directory for the Pods' files.
  static func run(
    seed: UInt64, detail: Timeline.Detail, directory: URL, _ statistics: Statistics
  ) -> Outcome {
    let world = World(seed: seed, detail: detail)
    let cluster = Cluster(Scenario(.of(seed: seed)), directory: directory, in: world)
    let simulation = Simulation(cluster, statistics)
    let controller = ReplicaSetController(cluster)
    world.timeline.onBranch = { [invariants = cluster.invariants] branch, process in
      statistics.branches[branch, default: 0] += 1
      invariants.didTake(branch, in: process)
    }
    let tasks = [
      world.scheduler.spawn { await controller.run() },
      world.scheduler.spawn { try? await simulation.runPhases() },
    ]
    world.scheduler.run { simulation.isFinished || world.violation != nil }
    statistics.seeds += 1
    statistics.simulatedTime += world.now
    statistics.applicationStarts += cluster.invariants.starts
    for task in tasks { task.cancel() }
    world.timeline.onBranch = { _, _ in }
    world.end()
    return Outcome(
      scenario: cluster.scenario, violation: world.violation, timeline: world.timeline.lines)
  }

  private init(_ cluster: Cluster, _ statistics: Statistics) {
    self.cluster = cluster
    nemesis = Nemesis(cluster, statistics)
  }

  private func runPhases() async throws {
    cluster.refusesNextPod = .random(probability: 0.3)
    try await cluster.expectHolders(within: Self.handoverTime * 2, after: "the start")
    try await handOver()
    if scenario.usesNativeSidecar {
      try await Batch(cluster).run { try await injectAnyFaults(for: .random(seconds: 60...300)) }
    }
    let expiry = max(scenario.lifetime * 2, scenario.tolerance)
    try await injectAnyFaults(for: expiry + .seconds(Int.random(in: 100...600)))
    try await recover()
    invariants.protectsHolders = true
    try await injectToleratedFaults()
    try await replaceAllPods()
    try await sleep(.seconds(Int.random(in: 25...35)))
    invariants.forgetSuspicions()
    try await LastingFault(cluster: cluster, nemesis: nemesis).run()
    isFinished = true
  }

  private func sleep(_ duration: Duration) async throws {
    try await world.scheduler.sleep(for: duration)
  }

  // MARK: Phases

  /// Deletes a holder. If its sidecar dies, the controller must release in its place.
  private func handOver() async throws {
    try await sleep(.seconds(3))
    guard let holder = invariants.running.randomElement() else { return }
    cluster.api.delete(pod: holder.name, isForced: false)
    if .random() {
      holder.terminate()
      nemesis.crashSidecar(of: holder)
    }
    try await cluster.expectHolders(
      within: Self.handoverTime, after: "the deletion of \(holder.name)")
  }

  private func injectAnyFaults(for duration: Duration) async throws {
    world.timeline.record("simulator", "faults of any kind begin")
    let isAPIServerTheStore = scenario.kind.store == .leases
    let scope = FaultScope(
      end: world.now + duration,
      hosts: cluster.stores.hosts + cluster.webhooks.hosts
        + (isAPIServerTheStore ? [] : [cluster.api.host]), world: world)
    invariants.protectsHolders = false
    cluster.troubledUntil = scope.end
    try await nemesis.run(scope)
    world.timeline.record("simulator", "all faults are over")
  }

  /// Waits until the same applications have run for longer than a lifetime, so that each has
  /// renewed, and than a grace period, so that each sidecar that got SIGTERM has restarted.
  private func recover() async throws {
    let limit = max(scenario.lifetime, scenario.tolerance, scenario.claimTTL) + Self.recoveryTime
    let deadline = world.now + limit
    var steadySince = world.now
    var starts = invariants.starts
    let steadyTime = max(scenario.lifetime, .seconds(scenario.gracePeriodSeconds)) + .seconds(5)
    while world.now - steadySince < steadyTime {
      try await sleep(.milliseconds(500))
      if cluster.isFull, starts == invariants.starts { continue }
      starts = invariants.starts
      steadySince = world.now
      if world.now > deadline { cluster.failLiveness(limit, after: "the last fault") }
    }
  }

  private func injectToleratedFaults() async throws {
    let holders = invariants.running
    switch Int.random(in: 0..<(scenario.tolerance > .zero ? 9 : 7)) {
    case 0: try await interruptStore()
    case 1: try await restartServersInTurn()
    case 2: try await interruptDispensableHosts()
    case 3: try await suspectHolder()
    case 4: try await slowDownStore()
    case 7, 8: try await interruptControlPlane()
    default:
      world.timeline.record("simulator", "faults begin that must not stop a holder")
      let scope = FaultScope(
        end: world.now + scenario.lifetime + .seconds(Int.random(in: 20...100)),
        hosts: dispensableHosts, spared: holders, world: world)
      if let holder = holders.first, .random() {
        world.after(scope.limit(.random(seconds: 1...100))) {
          self.nemesis.crashSidecar(of: holder)
        }
      }
      try await nemesis.run(scope)
    }
    world.timeline.record("simulator", "all faults are over")
    try await sleep(scenario.lifetime)
  }

  /// Servers without which a holder can renew.
  private var dispensableHosts: [Host] {
    let stores = cluster.stores.hosts
    let webhooks = cluster.webhooks.hosts
    switch (scenario.kind.hook, scenario.kind.store) {
    case (.lock, .leases): return webhooks
    case (.semaphore, .leases): return []
    case (.semaphore, .redis): return stores.dropFirst() + webhooks + [cluster.api.host]
    case (_, .redis), (_, .etcd):
      return stores.shuffled().prefix(stores.count / 2) + webhooks + [cluster.api.host]
    }
  }

  /// They all fail together, for longer than a lifetime.
  private func interruptDispensableHosts() async throws {
    let duration = scenario.lifetime * 1.5
    let losesPower = Bool.random()
    for host in dispensableHosts { nemesis.crash(host, for: duration, losesPower: losesPower) }
    try await sleep(duration + .seconds(1))
  }

  /// A holder's node seems dead. With Redis, the holder also loses one minority of the servers until
  /// its lock has expired there, and the webhooks then lose another one.
  private func suspectHolder() async throws {
    guard let node = invariants.running.first?.node else { return }
    let duration = scenario.lifetime * 2 + .seconds(40)
    nemesis.stopKubelet(of: node, for: duration)
    let hasVotes = scenario.kind == .init(hook: .lock, store: .redis)
    let servers = hasVotes ? cluster.stores.hosts.shuffled().map(\.machine) : []
    for server in servers.prefix(servers.count / 2) {
      nemesis.separate(node, from: server, for: duration)
    }
    try await sleep(duration / 2)
    for server in servers.suffix(servers.count / 2) {
      for webhook in cluster.webhooks.hosts {
        nemesis.separate(webhook.machine, from: server, for: duration / 2)
      }
    }
    try await sleep(duration / 2)
  }

  /// One outage of the whole store, which for locks is no longer than the guarantees allow.
  private func interruptStore() async throws {
    let longest =
      scenario.kind.hook == .semaphore
      ? scenario.lifetime * 2
      : Self.toleratedOutages[scenario.lifetime, default: .zero]
    let duration = longest * oneOf(1, .random(in: 0...1))
    let isCrash = Bool.random()
    for host in cluster.stores.hosts {
      if isCrash {
        nemesis.crash(host, for: duration)
      } else {
        nemesis.pause(host.process, for: duration)
      }
    }
    try await sleep(duration)
  }

  /// The API server is down for as long as a witness allows. The witness may be terminating, and it
  /// and the sidecar may restart meanwhile.
  private func interruptControlPlane() async throws {
    // A sidecar that has found no witness tries again after a pause.
    try await sleep(.seconds(90))
    guard let holder = invariants.running.first, let witness = cluster.witness else {
      return world.fail("a healthy holder has no witness")
    }
    let duration = scenario.tolerance * 0.84 - min(scenario.lifetime * 2 / 3, .seconds(20))
    if .random(probability: 0.3) {
      nemesis.terminate(witness, gracePeriod: duration + .seconds(10))
      try await sleep(.random(seconds: 0.01...2))
    }
    nemesis.crash(cluster.api.host, for: duration, losesPower: .random())
    try await sleep(duration / 4)
    if .random() { nemesis.crash(witness, for: .random(seconds: 0.1...1)) }
    try await sleep(duration / 4)
    if .random() { nemesis.crashSidecar(of: holder) }
    try await sleep(duration / 2)
  }

  /// Every write of a Lease is slow, or every reply of another store, for longer than a lifetime.
  private func slowDownStore() async throws {
    let duration = scenario.lifetime * 2 + .seconds(30)
    let longest = min(scenario.lifetime / 3.5, .seconds(scenario.kind.store == .leases ? 20 : 9))
    let delay = longest * oneOf(1, .random(in: 0.1...1))
    if scenario.kind.store == .leases {
      // A slow commit can make a renewal conflict with a write that was abandoned.
      let inCommit = Bool.random()
      nemesis.delayWrites(by: inCommit ? delay / 2 : delay, inCommit: inCommit, for: duration)
    } else {
      // A permit's holder that alone is slow counts as cut off, because its client follows failovers.
      let node = scenario.kind.hook == .lock && .random() ? invariants.running.first?.node : nil
      let requestsPerRenewal = scenario.kind.store == .etcd ? 2 : 1
      nemesis.delayReplies(to: node, by: delay / requestsPerRenewal, for: duration)
    }
    try await sleep(duration)
  }

  /// Redis servers come back empty, unless they have the only copy.
  private func restartServersInTurn() async throws {
    for (index, host) in (cluster.stores.hosts + cluster.webhooks.hosts).enumerated() {
      nemesis.crash(host, for: .random(seconds: 0.1...3))
      let redis = cluster.stores.redis
      if redis.count > 1, index < redis.count, index > 0 || scenario.kind.hook == .lock {
        world.timeline.record(host.name, "has lost its data")
        redis[index].erase()
      }
      try await sleep(.seconds(30))
    }
  }

  private func replaceAllPods() async throws {
    world.timeline.record("simulator", "all Pods are replaced")
    // Waiters go first, so that the handover does not depend on Pods that are about to end.
    for pod in cluster.activePods.reversed() { cluster.api.delete(pod: pod.name, isForced: false) }
    try await cluster.expectHolders(
      within: Self.handoverTime * 3, after: "the deletion of all Pods")
  }
}
