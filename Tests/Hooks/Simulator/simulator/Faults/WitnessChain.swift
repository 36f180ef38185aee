@testable import StoreAPI

/// Changes a holder's witness, and lets the holder live on promises alone.
///
/// A promise that counts for too much shows only if no write follows it, and if the witness does not
/// see the Lease change. Faults at random seldom bring all of that together.
struct WitnessChain {
  private enum Link: CaseIterable {
    case restartWitness, replaceWitness, terminateWitness, pauseWitness, loseWitness
    case witnessLosesAPIServer, witnessMissesWrite, crashSidecar, slowPromises
    case lateBind, unconfirmedBind, lateExpiry, handBackBeforeOutage
  }

  let holder: Pod
  let nemesis: Nemesis
  let cluster: Cluster
  let scope: FaultScope

  private var scenario: Scenario { cluster.scenario }
  private var api: Machine { cluster.api.host.machine }
  private var interval: Duration { min(scenario.lifetime / 3, .seconds(10)) }
  /// Outlasts the rest of a chain, as far as it matters.
  private var long: Duration { scope.limit(scenario.lifetime * 2 + interval * 6) }

  func run() async throws {
    guard let node = holder.node, let first = cluster.witness else { return }
    for _ in 0..<oneOf(0, 1, 1, 1, 2) { try await injectLink(on: node, cluster.witness ?? first) }
    let witness = cluster.witness ?? first
    let duration = scope.limit(
      oneOf(scenario.lifetime * 1.5, scenario.tolerance) + interval * 3)
    let end = cluster.world.now + duration
    if .random(probability: 0.3) {
      for host in cluster.webhooks.hosts where host !== witness {
        nemesis.separate(node, from: host.machine, for: duration)
      }
      for client in [node, witness.machine] { nemesis.separate(client, from: api, for: duration) }
      try await deleteNodes(node, witness, for: duration)
    } else {
      dropWrites(of: node, for: duration)
      if .random(probability: 0.7) { nemesis.stallWatches(of: witness, for: duration) }
    }
    for _ in 0..<oneOf(0, 0, 1, 2) {
      try await sleep(scenario.lifetime * .random(in: 0...1))
      try await injectLink(on: node, witness)
    }
    try await sleep(end - cluster.world.now)
    guard .random(probability: 0.3) else { return }
    let last = scope.limit(scenario.lifetime + interval)
    nemesis.isolate(node, for: last)
    try await sleep(last)
  }

  private func sleep(_ duration: Duration) async throws {
    try await cluster.world.scheduler.sleep(for: scope.limit(duration))
  }

  private func dropWrites(of node: Machine, for duration: Duration) {
    nemesis.separate(node, from: api, for: duration)
    nemesis.drop(.renewLock, of: node, for: duration)
  }

  private func injectLink(on node: Machine, _ witness: Host) async throws {
    let brief = scope.limit(interval * .random(in: 0.05...1.5))
    switch Link.allCases.randomElement() {
    case .restartWitness: nemesis.crash(witness, for: brief)
    case .replaceWitness: nemesis.replace(witness, after: brief)
    case .terminateWitness: nemesis.terminate(witness, gracePeriod: long)
    case .pauseWitness: nemesis.pause(witness.process, for: brief)
    case .loseWitness: nemesis.separate(node, from: witness.machine, for: brief)
    case .witnessLosesAPIServer: nemesis.separate(witness.machine, from: api, for: long)
    case .witnessMissesWrite:
      nemesis.stallWatches(of: witness, for: long)
      try await sleep(scenario.tolerance / 6)
    case .crashSidecar, nil: nemesis.crashSidecar(of: holder)
    case .slowPromises: nemesis.delayReplies(to: node, by: brief, for: scope.limit(interval * 4))
    case .lateBind:
      nemesis.delayNext(.bind, of: node, for: scope.limit(interval * 5))
      try await provokeBind(on: node)
      return try await sleep(interval * 2)
    case .unconfirmedBind:
      nemesis.stallWatches(of: witness, for: long)
      nemesis.drop(.bind, replies: true, of: node, for: long)
      return try await provokeBind(on: node)
    case .lateExpiry: try await delayExpiry(on: node, witness)
    case .handBackBeforeOutage:
      witness.process.onExit { nemesis.separate(witness.machine, from: api, for: long) }
      nemesis.terminate(witness, gracePeriod: long)
    }
    try await sleep(interval * .random(in: 0.1...2))
  }

  /// Makes it seem that the machines of a holder and a witness that are cut off together are gone.
  private func deleteNodes(_ node: Machine, _ witness: Host, for duration: Duration) async throws {
    let names = [node.name, cluster.webhooks.node(of: witness)]
    switch Int.random(in: 0..<8) {
    case 0: nemesis.delete(runningNode: names[0], for: duration)
    case 1: nemesis.delete(runningNode: names[1], for: duration)
    case 2, 4:
      // A replica that becomes the leader lists the Nodes again.
      try await sleep(.seconds(16))
      for host in cluster.webhooks.hosts where host !== witness {
        nemesis.hide(nodes: names, from: host, for: scope.limit(duration))
      }
    case 3:
      // Only the witness ends, just after a promise that the holder can still use.
      nemesis.delete(runningNode: names[0], for: duration)
      try await sleep(min(scenario.lifetime + .seconds(35), duration))
      nemesis.replaceNode(of: witness, deletingAfter: .zero, downtime: scope.limit(interval))
    case 5:
      // The witness returns with its key, and its Node shows a new boot before it is cut off again.
      nemesis.delete(runningNode: names[0], for: duration)
      nemesis.crash(witness, for: scope.limit(.seconds(1)), losesPower: true)
      try await sleep(.seconds(2))
      cluster.report(witness.machine, as: names[1])
    case 6: nemesis.powerOff(node, for: scope.limit(interval))
    default: break
    }
  }

  /// Makes one promise fail.
  private func provokeBind(on node: Machine) async throws {
    nemesis.drop(.promise, of: node, for: scope.limit(interval))
    try await sleep(interval * 1.5)
  }

  /// The witness frees the lock with a slow write, and restarts before that arrives.
  private func delayExpiry(on node: Machine, _ witness: Host) async throws {
    let silence = scope.limit(scenario.lifetime + .seconds(1))
    nemesis.drop(.promise, of: node, for: silence)
    dropWrites(of: node, for: scope.limit(silence + interval * 4))
    if cluster.api.writeDelay == .zero {
      nemesis.delayWrites(by: interval * 3, inCommit: true, for: silence)
    }
    try await sleep(silence)
    nemesis.crash(witness, for: scope.limit(.milliseconds(100)))
  }
}
