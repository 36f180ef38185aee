/// A few faults that hit one holder in a row, after which it is usually cut off until its lock or
/// permit has expired.
///
/// A renewal that counts for too much shows only if it is the holder's last one. Faults at random
/// seldom follow each other so closely.
struct FaultChain {
  private enum Link: CaseIterable {
    case slowReplies, lostReplies, loseServer, loseWebhooks, changeLeader, deposeLeader
    case crashSidecar, restartSidecar, pauseSidecar, crashApplication, restartWebhooks
  }

  let holder: Pod
  let nemesis: Nemesis
  let cluster: Cluster
  let scope: FaultScope

  /// The time between two renewals or heartbeats.
  private var interval: Duration {
    let lifetime = cluster.scenario.lifetime
    return cluster.scenario.kind.hook == .lock ? min(lifetime / 3, .seconds(10)) : lifetime / 4
  }

  func run() async throws {
    guard let node = holder.node else { return }
    let links = (0..<oneOf(1, 2, 2, 3)).compactMap { _ in Link.allCases.randomElement() }
    // Slow replies are harmless alone, so they accompany the other faults.
    for link in links + (Bool.random() ? [.slowReplies] : []) {
      inject(link, on: node)
      try await sleep(interval * .random(in: 0.1...1.5))
    }
    guard .random(probability: 0.8) else { return }
    let duration = scope.limit(cluster.scenario.lifetime + .seconds(Int.random(in: 3...15)))
    nemesis.isolate(node, for: duration)
    if .random(probability: 0.2) {
      try await sleep(duration * .random(in: 0...1))
      nemesis.crashSidecar(of: holder)
    }
    try await sleep(duration)
  }

  private func sleep(_ duration: Duration) async throws {
    try await cluster.world.scheduler.sleep(for: scope.limit(duration))
  }

  private func inject(_ link: Link, on node: Machine) {
    let duration = scope.limit(interval * 5)
    let webhooks = cluster.webhooks.hosts
    switch link {
    case .slowReplies:
      nemesis.delayReplies(to: node, by: .milliseconds(Int.random(in: 200...2900)), for: duration)
    case .lostReplies:
      let duration = scope.limit(interval * .random(in: 0.5...1.5))
      for host in cluster.stores.hosts + webhooks {
        nemesis.dropReplies(from: host.machine, to: node, for: duration)
      }
    case .loseServer:
      guard let server = cluster.stores.hosts.randomElement() else { return }
      nemesis.separate(node, from: server.machine, for: scope.limit(cluster.scenario.lifetime * 2))
    case .loseWebhooks:
      for host in webhooks { nemesis.separate(node, from: host.machine, for: duration) }
    case .changeLeader: cluster.stores.etcd?.elect()
    case .deposeLeader:
      guard let (leader, followers) = cluster.stores.etcd?.machines else { return }
      for follower in followers { nemesis.separate(leader, from: follower, for: duration) }
    case .crashSidecar: nemesis.crashSidecar(of: holder)
    case .restartSidecar:
      nemesis.record("\(holder.name)/sidecar gets SIGTERM")
      holder.restartSidecar()
    case .pauseSidecar:
      guard let sidecar = holder.sidecar else { return }
      nemesis.pause(sidecar, for: scope.limit(interval * .random(in: 0.1...2)))
    case .crashApplication:
      nemesis.record("\(holder.name)/app crashes")
      holder.container?.exit("has crashed")
    case .restartWebhooks:
      for host in webhooks { nemesis.crash(host, for: scope.limit(.random(seconds: 0.1...5))) }
    }
  }
}
