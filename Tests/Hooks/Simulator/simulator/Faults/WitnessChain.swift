/// Lets a holder live on promises alone, changes its witness meanwhile, and then cuts it off.
///
/// A promise that counts for too much shows only if no write follows it, and a holder writes
/// whenever it can.
struct WitnessChain {
  private enum Link: CaseIterable {
    case restartWitness, replaceWitness, terminateWitness, pauseWitness, loseWitness
    case witnessLosesAPIServer, crashSidecar, slowPromises, lateBind, lateExpiry
  }

  let holder: Pod
  let nemesis: Nemesis
  let cluster: Cluster
  let scope: FaultScope

  private var scenario: Scenario { cluster.scenario }
  private var api: Machine { cluster.api.host.machine }
  private var interval: Duration { min(scenario.lifetime / 3, .seconds(10)) }

  func run() async throws {
    guard let node = holder.node, let first = cluster.witness else { return }
    for _ in 0..<oneOf(0, 1, 1, 2) { try await injectLink(on: node, cluster.witness ?? first) }
    // The holder may still believe in a witness that the Lease no longer names.
    let witness = oneOf(cluster.witness ?? first, cluster.witness ?? first, first)
    let end = cluster.world.now + oneOf(scenario.lifetime * 1.5, scenario.tolerance + interval * 2)
    let duration = scope.limit(end - cluster.world.now)
    let others = cluster.webhooks.hosts.filter { $0 !== witness }.map(\.machine)
    for server in others + [api] { nemesis.separate(node, from: server, for: duration) }
    if .random() {
      nemesis.separate(witness.machine, from: api, for: duration)
    } else {
      nemesis.dropWrites(of: node, for: duration)
    }
    for _ in 0..<oneOf(0, 1, 2) {
      try await sleep(scenario.lifetime * .random(in: 0...1))
      try await injectLink(on: node, witness)
    }
    try await sleep(end - cluster.world.now)
    guard .random() else { return }
    let last = scope.limit(scenario.lifetime + interval)
    nemesis.isolate(node, for: last)
    try await sleep(last)
  }

  private func sleep(_ duration: Duration) async throws {
    try await cluster.world.scheduler.sleep(for: scope.limit(duration))
  }

  private func injectLink(on node: Machine, _ witness: Host) async throws {
    let brief = scope.limit(interval * .random(in: 0.05...1.5))
    switch Link.allCases.randomElement() {
    case .restartWitness: nemesis.crash(witness, for: brief)
    case .replaceWitness: nemesis.replace(witness, after: brief)
    case .terminateWitness: nemesis.terminate(witness)
    case .pauseWitness: nemesis.pause(witness.process, for: brief)
    case .loseWitness: nemesis.separate(node, from: witness.machine, for: brief)
    case .witnessLosesAPIServer:
      nemesis.separate(witness.machine, from: api, for: scope.limit(.seconds(60)))
    case .crashSidecar, nil: nemesis.crashSidecar(of: holder)
    case .slowPromises:
      nemesis.delayReplies(to: node, by: brief, for: scope.limit(interval * 4))
    case .lateBind:
      nemesis.holdNext("/v1/locks/bind", from: node, for: scope.limit(interval * oneOf(2, 4, 6)))
      nemesis.separate(node, from: witness.machine, for: scope.limit(interval * 1.5))
    case .lateExpiry: try await delayExpiry(on: node, witness)
    }
    try await sleep(interval * .random(in: 0.1...2))
  }

  /// The witness frees the lock with a slow write, and restarts before that arrives.
  private func delayExpiry(on node: Machine, _ witness: Host) async throws {
    let silence = scope.limit(scenario.lifetime + .seconds(2))
    nemesis.isolate(node, for: silence)
    if cluster.api.writeDelay == .zero {
      nemesis.delayWrites(by: interval * 2, inCommit: true, for: silence)
    }
    try await sleep(silence)
    nemesis.crash(witness, for: scope.limit(.milliseconds(100)))
    if .random() { nemesis.crashSidecar(of: holder) }
  }
}
