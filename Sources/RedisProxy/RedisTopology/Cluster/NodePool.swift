import Logging
package import NIOCore
package import Redis
package import RedisUpstream

/// One event loop's connections to the nodes of a cluster. For each node and `UpstreamKey` it has
/// one that clients share, and dedicated ones that are leased to one client at a time.
package final class NodePool {
  private struct Key: Hashable {
    let node: NodeAddress
    let settings: UpstreamKey
  }

  /// How long after a failed attempt a node gets no new connection.
  private static let retryDelay = TimeAmount.milliseconds(100)

  /// The number of checks after which a connection that is still opening has failed.
  private static let openingLimit = 4
  /// Longer than an attempt can take, so that consecutive failures count as one outage.
  private static let failureLifetime = TimeAmount.seconds(8)

  private unowned let manager: UpstreamManager
  /// The configured address. All nodes have its TLS settings and credentials.
  private let seed: RedisAddress
  private var all: [ObjectIdentifier: RequestConnection] = [:]
  private var shared: [Key: RequestConnection] = [:] { didSet { version += 1 } }
  /// Grows whenever a slot may have got another shared connection.
  package internal(set) var version = 0
  package private(set) var idle: [RequestConnection] = []
  private var failures: [NodeAddress: (time: NIODeadline, since: NIODeadline, reason: String)] = [:]
  /// The connections that close after their last reply or the end of their lease.
  private var retiring: Set<ObjectIdentifier> = []
  /// The last login whose refusal was logged.
  private var lastRejection: Key?

  init(seed: RedisAddress, manager: UpstreamManager) {
    self.seed = seed
    self.manager = manager
  }

  package var connections: [RequestConnection] { Array(all.values) }
  var sharedConnections: [RequestConnection] { Array(shared.values) }

  package func address(of node: NodeAddress) -> RedisAddress {
    var address = seed
    address.host = node.host
    address.port = node.port
    return address
  }

  /// Why the node could not be reached within the last seconds; nil if it has not failed.
  func recentFailure(of node: NodeAddress) -> String? { failures[node]?.reason }

  /// For how long the node has been unreachable.
  package func downtime(of node: NodeAddress, _ settings: UpstreamKey) -> TimeAmount {
    if shared[Key(node: node, settings: settings)]?.isOpen == true { return .zero }
    return failures[node].map { manager.now - $0.since } ?? .zero
  }

  /// Returns nil while the node is silent or has just failed.
  package func sharedConnection(to node: NodeAddress, _ settings: UpstreamKey) -> RequestConnection?
  {
    let key = Key(node: node, settings: settings)
    if let connection = shared[key] { return connection.isSilent ? nil : connection }
    shared[key] = open(node, settings)
    return shared[key]
  }

  /// Returns the shared connection, without opening one.
  package func existingConnection(to node: NodeAddress, _ settings: UpstreamKey)
    -> RequestConnection?
  {
    shared[Key(node: node, settings: settings)]
  }

  /// Returns nil if the node has just failed. Close the connection, or ``release(_:)`` it.
  package func lease(to node: NodeAddress, _ settings: UpstreamKey) -> RequestConnection? {
    manager.metrics.pins += 1
    let index = idle.lastIndex { $0.node == node && $0.key == settings }
    return index.map { idle.remove(at: $0) } ?? open(node, settings)
  }

  /// Takes back a leased connection on which its client has left no state.
  package func release(_ connection: RequestConnection) {
    guard connection.isOpen, idle.count < manager.options.maximumIdleConnections,
      !retiring.contains(ObjectIdentifier(connection))
    else { return connection.close() }
    idle.append(connection)
  }

  /// Forgets a connection that has closed.
  private func remove(_ connection: RequestConnection, failedToOpen failure: UpstreamFailure?) {
    let key = Key(node: connection.node, settings: connection.key)
    all[ObjectIdentifier(connection)] = nil
    retiring.remove(ObjectIdentifier(connection))
    if shared[key] === connection { shared[key] = nil }
    idle.removeAll { $0 === connection }
    if failure?.rejectsPassword == true, exchange(&lastRejection, with: key) != key {
      let user = key.settings.identity.userName(in: manager.options)
      manager.logger.warning(
        "A node refuses a login", metadata: ["server": "\(key.node)", "user": "\(user)"])
    }
    guard case .unreachable(let reason) = failure, !manager.isClosed else { return }
    manager.metrics.connectFailures += 1
    let since = failures[key.node]?.since ?? manager.now
    guard failures.updateValue((manager.now, since, reason), forKey: key.node) == nil else {
      return
    }
    manager.logger.warning(
      "Cannot connect to a node", metadata: ["server": "\(key.node)", "reason": "\(reason)"])
  }

  /// Gives the matching connections no new clients, and closes them after their last reply.
  package func retire(where isOutdated: (RequestConnection) -> Bool) {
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
  package func performMaintenance(members: Set<NodeAddress>, now: NIODeadline) {
    failures = failures.filter { $0.value.time + Self.failureLifetime > now }
    for connection in connections {
      connection.check()
      let isExpendable = connection.key.role == .reader || !members.contains(connection.node)
      let failsToOpen = !connection.isOpen && connection.missedChecks >= Self.openingLimit
      if failsToOpen || (connection.isSilent && isExpendable) {
        connection.close(.unreachable("it does not respond"))
      }
    }
    // The fault may be in the connection, and not in the node.
    retire { $0.isOpen && $0.isSilent && shared[Key(node: $0.node, settings: $0.key)] === $0 }
    retire { $0.retireAt <= now || $0.lastUse + manager.options.maximumIdleTime <= now }
  }

  private func open(_ node: NodeAddress, _ settings: UpstreamKey) -> RequestConnection? {
    if let failure = failures[node], manager.now < failure.time + Self.retryDelay { return nil }
    guard !manager.isClosed else { return nil }
    let name = address(of: node)
    let connection = RequestConnection(
      to: node, key: settings, handshake: manager.connector.handshake(for: settings, at: name),
      manager: manager)
    all[ObjectIdentifier(connection)] = connection
    connection.onClose = { [self] in remove(connection, failedToOpen: $1 ? nil : $0) }
    connection.onOpen = { [manager] info in
      guard settings.role == .primary || info.status?.link ?? .up == .up else {
        return connection.close(.unreachable("the replica has no link to its primary"))
      }
      manager.metrics.connects += 1
    }
    if settings.role == .reader { connection.send(RESPCommand("READONLY").encoded) { _ in } }
    // Later, so that no failure is reported before the first command has been queued.
    manager.eventLoop.assumeIsolated().execute { [manager] in
      let tls = Result { try manager.connector.tls(for: name) }
      manager.resolver.addresses(of: name) {
        connection.open($0[...], tls: tls, timeout: .seconds(2))
      }
    }
    return connection
  }
}
