import Core
import Logging
package import NIOCore
import Redis
package import RedisCommands
package import RedisUpstream
package import ServiceKit

/// One event loop's view of a Redis Cluster. It asks the nodes in turn for the ``SlotMap``: every
/// few seconds, and soon after any sign of a change.
package final class Cluster {
  private static let pollInterval = TimeAmount.seconds(3)
  private static let minimumRefreshInterval = TimeAmount.milliseconds(100)
  /// For this long, a map hides those of earlier epochs. Only a new cluster stays behind for longer.
  private static let epochLifetime = TimeAmount.seconds(10)

  package let nodes: NodePool
  package private(set) var map = SlotMap() { didSet { nodes.version += 1 } }
  /// The user that asks for the map: a client's, if the proxy has no credentials of its own.
  package var identity: ClientIdentity

  private unowned let manager: UpstreamManager
  private let seeds: [RedisAddress]
  private let nearRanges: [AddressRange]
  private let onUpdate: () -> Void
  private var rotation = 0
  /// When a node last replied to `COMMAND`; nil while the next refresh has to ask.
  private var tableReadAt: NIODeadline?
  private var refreshedAt = NIODeadline.distantPast
  private var updatedAt = NIODeadline.distantPast
  private var isRefreshScheduled = false
  private var lastFailure = "no node has replied yet"

  /// - Parameter onUpdate: Called whenever the slots have been read.
  init(identity: ClientIdentity, manager: UpstreamManager, onUpdate: @escaping () -> Void) {
    seeds = manager.options.addresses(.primary)
    self.onUpdate = onUpdate
    self.identity = identity
    self.manager = manager
    nearRanges = manager.options.topology.nearRanges
    nodes = NodePool(seed: seeds[0], manager: manager)
    refreshSoon()
  }

  /// Healthy while any shard is usable, because the others' failure must not take the Pod out of
  /// service.
  package var health: Health {
    guard let first = map.shards.first?.primary else {
      return .unhealthy("the cluster's slots are unknown: \(lastFailure)")
    }
    let responsive = nodes.connections.filter { $0.isOpen && !$0.isSilent }.map(\.node)
    if map.shards.contains(where: { responsive.contains($0.primary) }) { return .healthy }
    return .unhealthy(
      "no primary of the cluster can be reached at the address that it announces, such as "
        + "\(first): \(nodes.recentFailure(of: first) ?? "it has not replied")")
  }

  /// Whether a client with these settings has made the login that the nodes require, if any.
  package func serves(_ key: UpstreamKey) -> Bool { identity == .proxy || key.identity != .proxy }

  /// Whether the command table can be trusted for a command. If not, the next refresh reads it.
  ///
  /// An unlisted command may have come with an upgrade or a module, and may have keys.
  package func knows(_ entry: CommandInfo) -> Bool {
    guard entry === CommandInfo.unknown else { return true }
    if let tableReadAt, manager.now < tableReadAt + Self.pollInterval { return true }
    tableReadAt = nil
    return false
  }

  /// Returns a replica for reading from a slot, a nearby one if possible.
  ///
  /// - Parameter client: The client's ID. A client keeps its replica, so its reads do not go back in
  ///   time.
  package func replica(of slot: Int, client: Int) -> NodeAddress? {
    let usable = map.shard(of: slot)?.replicas.filter { nodes.recentFailure(of: $0) == nil } ?? []
    let near = usable.filter { node in
      nearRanges.contains { range in IPAddress(node.host).map { range.contains($0) } ?? false }
    }
    let choices = near.isEmpty ? usable : near
    return choices.isEmpty ? nil : choices[client % choices.count]
  }

  /// Learns from a redirection, and returns the node that it names if that belongs to the cluster.
  ///
  /// A script can return any error, and the proxy must not send its password to any other address.
  package func follow(_ redirection: Redirection) -> NodeAddress? {
    if case .ask(_, let node) = redirection, map.members.contains(node) { return node }
    refreshSoon()
    guard case .moved(let slot, let node) = redirection, map.members.contains(node) else {
      return nil
    }
    map.move(slot, to: node)
    return node
  }

  package func refreshSoon() {
    guard !exchange(&isRefreshScheduled, with: true) else { return }
    let deadline = max(manager.now, refreshedAt + Self.minimumRefreshInterval)
    manager.eventLoop.assumeIsolated().scheduleTask(deadline: deadline) { [weak self] in
      self?.refresh()
    }
  }

  /// Call it once a second.
  package func performMaintenance(now: NIODeadline) {
    nodes.performMaintenance(members: map.members, now: now)
    connectToPrimaries()
    if updatedAt + Self.pollInterval <= now || nodes.sharedConnections.contains(where: \.isSilent) {
      refreshSoon()
    }
  }

  private var key: UpstreamKey { UpstreamKey(role: .primary, identity: identity) }

  private func connectToPrimaries() {
    for shard in map.shards { _ = nodes.sharedConnection(to: shard.primary, key) }
  }

  private func refresh() {
    isRefreshScheduled = false
    refreshedAt = manager.now
    // This node gets the commands that the table does not list.
    if tableReadAt == nil, let node = map.shard(of: HashSlot.keyless)?.primary,
      let connection = nodes.sharedConnection(to: node, key), connection.isOpen
    {
      return query(connection)
    }
    let all = manager.endpoints[.primary]?.configuredAddresses ?? seeds
    for _ in all.indices {
      rotation = (rotation + 1) % all.count
      let node = NodeAddress(host: all[rotation].host, port: all[rotation].port)
      if let connection = nodes.sharedConnection(to: node, key) { return query(connection) }
    }
  }

  private func query(_ connection: RequestConnection) {
    if tableReadAt == nil {
      connection.query(RESPCommand("COMMAND")) { [self] reply in
        tableReadAt = manager.now
        if let table = CommandTable(reply: reply) { manager.use(table) }
      }
    }
    var members = ""
    connection.query(RESPCommand("CLUSTER", "NODES")) { members = $0.string ?? "" }
    connection.send(RESPCommand("CLUSTER", "SLOTS").encoded) { [self] outcome in
      switch outcome {
      case .reply(let reply):
        if let error = reply.errorText { return queryWasRefused(error) }
        lastFailure = "no slots are assigned"
        update(SlotMap(slots: reply.parsedReply, nodes: members, from: connection.node))
      case .unsent(.refused(let error)): queryWasRefused(error)
      case .unsent(.unreachable(let reason)): lastFailure = "\(connection.node): \(reason)"
      case .lost: break
      }
    }
  }

  private func queryWasRefused(_ error: String) {
    let advice = "allow the proxy's user to run CLUSTER SLOTS and CLUSTER NODES (\(error))"
    if exchange(&lastFailure, with: advice) != advice {
      manager.logger.warning("Cannot read the cluster's slots", metadata: ["reason": "\(advice)"])
    }
    guard identity != .proxy else { return }
    identity =
      manager.pools.keys.map(\.identity).filter { $0 != .proxy }.randomElement() ?? identity
  }

  private func update(_ new: SlotMap) {
    guard !new.shards.isEmpty,
      new.epoch >= map.epoch || updatedAt + Self.epochLifetime <= manager.now
    else { return }
    let old = exchange(&map, with: new)
    updatedAt = manager.now
    onUpdate()
    guard old.shards != new.shards else { return }
    // Logins are checked at any of these, so that the configured nodes may fail.
    let announced = new.shards.flatMap { [$0.primary] + $0.replicas }.map(nodes.address(of:))
    manager.endpoints[.primary] = EndpointSet(
      seeds + announced.filter { !seeds.contains($0) }, near: [])
    connectToPrimaries()
    let primaries = new.shards.map(\.primary)
    guard Set(primaries) != Set(old.shards.map(\.primary)) else { return }
    if !old.shards.isEmpty { manager.metrics.primaryChanges += 1 }
    manager.logger.notice("Found the cluster's primaries", metadata: ["servers": "\(primaries)"])
  }
}
