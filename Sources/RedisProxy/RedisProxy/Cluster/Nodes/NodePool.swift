import Logging
import NIOCore
import Redis

/// One event loop's connections to the nodes of a cluster. For each node and ``UpstreamKey`` it has
/// one that clients share, and dedicated ones that are leased to one client at a time.
final class NodePool {
  private struct Key: Hashable {
    let node: NodeAddress
    let settings: UpstreamKey
  }

  /// How long after a failed attempt a node gets no new connection.
  private static let retryDelay = TimeAmount.milliseconds(100)

  /// Longer than an attempt can take, so that consecutive failures count as one outage.
  private static let failureLifetime = TimeAmount.seconds(8)

  private unowned let worker: ProxyWorker
  /// The configured address. All nodes have its TLS settings and credentials.
  private let seed: RedisAddress
  private var all: [ObjectIdentifier: NodeConnection] = [:]
  private var shared: [Key: NodeConnection] = [:]
  private(set) var idle: [NodeConnection] = []
  private var failures: [NodeAddress: (time: NIODeadline, since: NIODeadline, reason: String)] = [:]
  /// The connections that close after their last reply or the end of their lease.
  private var retiring: Set<ObjectIdentifier> = []

  init(seed: RedisAddress, worker: ProxyWorker) {
    self.seed = seed
    self.worker = worker
  }

  var connections: [NodeConnection] { Array(all.values) }
  var sharedConnections: [NodeConnection] { Array(shared.values) }

  func address(of node: NodeAddress) -> RedisAddress {
    var address = seed
    address.host = node.host
    address.port = node.port
    return address
  }

  /// Why the node could not be reached within the last seconds; nil if it has not failed.
  func recentFailure(of node: NodeAddress) -> String? { failures[node]?.reason }

  /// For how long the node has been unreachable.
  func downtime(of node: NodeAddress, _ settings: UpstreamKey) -> TimeAmount {
    if shared[Key(node: node, settings: settings)]?.isOpen == true { return .zero }
    return failures[node].map { worker.now - $0.since } ?? .zero
  }

  /// Returns nil while the node is silent or has just failed.
  func sharedConnection(to node: NodeAddress, _ settings: UpstreamKey) -> NodeConnection? {
    let key = Key(node: node, settings: settings)
    if let connection = shared[key] { return connection.isSilent ? nil : connection }
    shared[key] = open(node, settings)
    return shared[key]
  }

  /// Returns nil if the node has just failed. Close the connection, or ``release(_:)`` it.
  func lease(to node: NodeAddress, _ settings: UpstreamKey) -> NodeConnection? {
    worker.metrics.pins += 1
    let index = idle.lastIndex { $0.node == node && $0.key == settings }
    return index.map { idle.remove(at: $0) } ?? open(node, settings)
  }

  /// Takes back a leased connection on which its client has left no state.
  func release(_ connection: NodeConnection) {
    guard connection.isOpen, idle.count < worker.options.maximumIdleConnections,
      !retiring.contains(ObjectIdentifier(connection))
    else { return connection.close() }
    idle.append(connection)
  }

  /// Forgets a connection that has closed.
  func remove(_ connection: NodeConnection, failedToOpen failure: UpstreamFailure?) {
    let key = Key(node: connection.node, settings: connection.key)
    all[ObjectIdentifier(connection)] = nil
    retiring.remove(ObjectIdentifier(connection))
    if shared[key] === connection { shared[key] = nil }
    idle.removeAll { $0 === connection }
    guard case .unreachable(let reason) = failure, !worker.isClosed else { return }
    worker.metrics.connectFailures += 1
    let since = failures[key.node]?.since ?? worker.now
    guard failures.updateValue((worker.now, since, reason), forKey: key.node) == nil else { return }
    worker.logger.warning(
      "Cannot connect to a node", metadata: ["server": "\(key.node)", "reason": "\(reason)"])
  }

  /// Gives the matching connections no new clients, and closes them after their last reply.
  func retire(where isOutdated: (NodeConnection) -> Bool) {
    for connection in connections where isOutdated(connection) {
      retiring.insert(ObjectIdentifier(connection))
    }
    for connection in idle.filter(isOutdated) { connection.close() }
    for (key, connection) in shared where isOutdated(connection) {
      shared[key] = nil
      connection.send(StatusQuery.hello.command.encoded) { _ in connection.close() }
    }
  }

  /// Enforces the timeouts and the lifetime. Call it once a second.
  ///
  /// A silent primary may only be busy, so its commands wait until the cluster has replaced it.
  func performMaintenance(members: Set<NodeAddress>, now: NIODeadline) {
    failures = failures.filter { $0.value.time + Self.failureLifetime > now }
    for connection in connections {
      connection.check()
      if connection.isSilent, connection.key.role == .reader || !members.contains(connection.node) {
        connection.close(.unreachable("it does not respond"))
      }
    }
    // The fault may be in the connection, and not in the node.
    retire { $0.isOpen && $0.isSilent && shared[Key(node: $0.node, settings: $0.key)] === $0 }
    retire { $0.retireAt <= now || $0.lastUse + worker.options.maximumIdleTime <= now }
  }

  private func open(_ node: NodeAddress, _ settings: UpstreamKey) -> NodeConnection? {
    if let failure = failures[node], worker.now < failure.time + Self.retryDelay { return nil }
    guard !worker.isClosed else { return nil }
    let connection = NodeConnection(to: address(of: node), key: settings, worker: worker)
    all[ObjectIdentifier(connection)] = connection
    return connection
  }
}
