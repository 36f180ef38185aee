import NIOCore
import Redis
import RedisCommands
import RedisTopology
import RedisUpstream

/// One client's subscriptions on a cluster. They share one dedicated connection, which is released
/// with the last of them.
///
/// Every node receives what `PUBLISH` sends. Shard channels must all be on the connection's node.
final class ClusterSubscriber {
  /// For each command, the one that makes the subscriptions that it concerns.
  private static let families = [
    "subscribe": "subscribe", "unsubscribe": "subscribe", "psubscribe": "psubscribe",
    "punsubscribe": "psubscribe", "ssubscribe": "ssubscribe", "sunsubscribe": "ssubscribe",
  ]

  private unowned let client: ClientHandler
  private let cluster: Cluster
  private var connection: RequestConnection?
  private var move: SubscriptionMove?
  /// The channels and patterns by family.
  private var channels: [String: Set<ByteBuffer>] = [:]
  /// The command in flight, and how many of its replies are still to come.
  private var current: (command: ClusterCommand, replies: Int, finish: (ByteBuffer) -> Void)?

  init(client: ClientHandler, cluster: Cluster) {
    self.client = client
    self.cluster = cluster
  }

  /// Whether the client may only manage subscriptions, as RESP2 requires while it has any.
  var takesAllCommands: Bool { connection?.key.version == .two }

  static func handles(_ entry: CommandInfo) -> Bool {
    entry.kind == .changesMode && families[entry.name] != nil
  }

  /// Whether a name can match a channel of the form `__KIND@DATABASE__:…`. Each node sends only its
  /// own events there, and newer servers add kinds.
  static func mayGetNotifications(_ name: ByteBuffer, isPattern: Bool) -> Bool {
    let literal = name.readableBytesView.prefix { !isPattern || !#"*?[\"#.utf8.contains($0) }
    let hasWildcard = literal.count < name.readableBytes
    guard literal.starts(with: "__".utf8) else {
      return hasWildcard && "__".utf8.starts(with: literal)
    }
    let next = literal.dropFirst(2).first { !("a"..."z").contains(Unicode.Scalar($0)) }
    return next.map { $0 == UInt8(ascii: "@") } ?? hasWildcard
  }

  /// Runs a command. None may be in flight.
  func run(_ command: ClusterCommand, reply: @escaping (ByteBuffer) -> Void) {
    let names = command.arguments.words.dropFirst()
    let family = Self.families[command.entry.name]
    if family == command.entry.name,
      names.contains(where: { Self.mayGetNotifications($0, isPattern: family == "psubscribe") })
    {
      let error =
        "ERR redis-proxy: keyspace notifications cannot work across the slots of a cluster; subscribe "
        + "at each node directly, or begin the pattern with text that excludes them, as in app:*"
      return reply(ByteBuffer(error: error))
    }
    if family == nil, !command.keys.isEmpty {
      // The node might redirect the command instead of refusing it.
      let allowed = "only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed"
      return reply(
        ByteBuffer(error: "ERR Can't execute '\(command.entry.name)': \(allowed) in this context"))
    }
    if family != nil { endMove() }
    guard let connection else { return connect(for: command, reply) }
    let confirmations = family.map { names.isEmpty ? channels[$0]?.count ?? 0 : names.count }
    current = (command, max(1, confirmations ?? 1), reply)
    connection.send(command.bytes, nil)
  }

  /// Ends all subscriptions.
  func reset() {
    channels = [:]
    current = nil
    move.take()?.connection.discard()
    connection.take()?.discard()
  }

  /// Moves the subscriptions to the node that runs `PUBLISH`, which counts only its own subscribers.
  func followPublishers() {
    guard let old = connection, move == nil, current == nil, channels["ssubscribe"] == nil,
      let node = cluster.map.shard(of: HashSlot.keyless)?.primary, node != old.node,
      let new = cluster.nodes.lease(to: node, old.key)
    else { return }
    move = SubscriptionMove(channels, to: new) { [self] in push($0) }
    endMove(to: new, after: SubscriptionMove.overlap)
  }

  private func endMove(to new: RequestConnection, after delay: TimeAmount) {
    client.manager.eventLoop.assumeIsolated().scheduleTask(in: delay) { [self] in
      guard move?.connection === new else { return }
      // The old node has yet to reply to a PING.
      if current == nil { endMove() } else { endMove(to: new, after: .milliseconds(10)) }
    }
  }

  /// Switches to the new node if it has confirmed every subscription, and otherwise stays.
  private func endMove() {
    guard let move = move.take() else { return }
    guard move.isComplete else { return move.connection.discard() }
    connection?.discard()
    use(move.connection)
  }

  private func use(_ leased: RequestConnection) {
    connection = leased
    leased.onUnsolicited = { [self] in receive($0, from: leased.node) }
  }

  private func connect(for command: ClusterCommand, _ reply: @escaping (ByteBuffer) -> Void) {
    let isSharded = Self.families[command.entry.name] == "ssubscribe"
    let channel = isSharded ? command.arguments.words.dropFirst().first : nil
    let hello = ClusterPlan.Part(
      slot: channel.map(HashSlot.of) ?? HashSlot.keyless, bytes: StatusQuery.hello.command.encoded)
    let mode = SlotRequest.Mode.pinning { [self] leased, _ in use(leased) }
    client.router.cluster?.submit(
      SlotRequest(hello, mode) { [self] result in
        if connection == nil { reply(result) } else { run(command, reply: reply) }
      })
  }

  private func receive(_ outcome: RequestConnection.Outcome, from node: NodeAddress) {
    // Client libraries subscribe again when they reconnect.
    guard case .reply(let frame) = outcome else { return client.closeGracefully() }
    if let redirection = Redirection(frame, from: node), redirection != .tryAgain {
      _ = cluster.follow(redirection)
      guard !channels.isEmpty else { return client.closeGracefully() }
      return finish(
        ByteBuffer(error: "CROSSSLOT Shard channels of different nodes need separate connections"))
    }
    let fields = frame.parsedReply.array ?? []
    let type = fields.first?.string ?? ""
    if type.hasSuffix("message") {
      if move?.isFirstCopy(frame, isFromNewNode: false) != false { push(frame) }
      return
    }
    guard let family = Self.families[type], fields.count == 3 else { return finish(frame) }
    // The node ends a subscription by itself when the channel's slot moves.
    guard type == current?.command.entry.name else { return client.closeGracefully() }
    if let channel = fields[1].bytes {
      if type == family {
        channels[family, default: []].insert(channel)
      } else {
        channels[family]?.remove(channel)
        if channels[family]?.isEmpty == true { channels[family] = nil }
      }
    }
    current?.replies -= 1
    if current?.replies == 0 { finish(frame) } else { push(frame) }
  }

  private func push(_ frame: ByteBuffer) {
    client.router.cluster?.writeReplies()
    client.writer.write(whole: frame, replies: 0)
  }

  private func finish(_ reply: ByteBuffer) {
    guard let current = current.take() else { return client.closeGracefully() }
    if channels.isEmpty, let connection = connection.take() {
      connection.onUnsolicited = nil
      cluster.nodes.release(connection)
    }
    current.finish(reply)
  }
}
