import LocalKubelet
import LocalServers
import TestSupport

/// A Redis server, an etcd member or a Kubernetes API server.
protocol StoreMember: Sendable {
  func pause() async throws
  func resume() async throws
  func kill() async throws
  /// Restarts the server with its data.
  func restart() async throws
}

extension EtcdServer: StoreMember {}
extension KubernetesServer: StoreMember {}
extension RedisServer: StoreMember {
  func restart() async throws { try await restart(empty: false) }
}

/// Injects machine and network faults into the store's servers, one at a time and usually into a
/// minority.
struct StoreNemesis: Sendable {
  enum Fault: CaseIterable, Sendable {
    case killed, frozen
    case partitioned, silent, slow
    /// The server restarts without its data.
    case emptied
    /// All servers are killed at once and restart with their data.
    case outage
  }

  let contenders: Contenders
  /// One relay per server or, with Leases, per webhook.
  let relays: [ConnectionRelay]
  let seed: UInt64

  private var members: [any StoreMember] {
    if let apiServer = contenders.cluster.apiServer { return [apiServer] }
    return contenders.cluster.redis + contenders.cluster.etcd
  }

  /// Returns once all faults are healed.
  func run() async throws {
    var schedule = FaultSchedule<Fault>(
      soaking: [
        .killed, .killed, .frozen, .frozen, .partitioned, .silent, .slow, .emptied, .emptied,
        .outage,
      ],
      pauses: 100...1500, seed: seed)
    while let step = schedule.next() {
      try await Task.sleep(for: step.pause)
      try await injectFault(step)
    }
  }

  private func injectFault(_ step: FaultSchedule<Fault>.Step) async throws {
    // A minority: one of three, one or two of five. There is only one API server.
    let count = step.fault == .outage ? members.count : 1 + step.victim % max(members.count / 2, 1)
    let victims = (0..<count).map { (step.victim + $0) % members.count }
    let links = (0..<count).map { relays[(step.victim + $0) % relays.count] }
    // In a soak run, a fault may outlast the lock.
    let time = Duration.seconds(Soak.isOn ? Double(Contenders.expiration) * 1.2 : 4) * step.length
    switch step.fault {
    case .killed, .outage:
      for victim in victims { try await members[victim].kill() }
      try await Task.sleep(for: time)
      // Restart concurrently, because etcd members become ready only with a quorum.
      try await withThrowingDiscardingTaskGroup { group in
        for victim in victims { group.addTask { try await members[victim].restart() } }
      }
    case .frozen:
      for victim in victims { try await members[victim].pause() }
      try await Task.sleep(for: time)
      for victim in victims { try await members[victim].resume() }
    case .partitioned: try await set(.cut, at: links, for: time)
    case .silent: try await set(.silent, at: links, for: time)
    case .slow: try await set(.slow(.milliseconds(200)), at: links, for: time)
    case .emptied:
      // Redis only: an etcd member that lost its data must be re-added by an operator.
      guard let server = contenders.cluster.redis.wrapping(step.victim) else { return }
      try await contenders.empty(server)
    }
  }

  private func set(
    _ link: ConnectionRelay.Link, at relays: [ConnectionRelay], for time: Duration
  ) async throws {
    for relay in relays { relay.set(link) }
    try await Task.sleep(for: time)
    for relay in relays { relay.set(.healthy) }
  }
}
