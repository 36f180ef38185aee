import NIOCore
import Redis
import RedisCommands
import RedisTopology
import RedisUpstream

/// One client's `WATCH` and `MULTI` on a cluster. All keys must be in one slot.
///
/// The proxy queues the commands, because only their keys show which node must run them, and
/// because that node may redirect them.
final class ClusterTransaction {
  private struct Watch {
    let connection: RequestConnection
    /// The watched keys, if they have been migrated to a node that does not own their slot yet.
    let migratedKeys: [ByteBuffer]
  }

  private static let queued = ByteBuffer(reply: .simpleString("QUEUED"))
  private static let crossSlotError = ByteBuffer(
    error: "CROSSSLOT Keys in a transaction don't hash to the same slot; \(ClusterPlan.advice)")

  /// Whether `MULTI` was received, and not yet `EXEC` or `DISCARD`.
  private(set) var isOpen = false

  private unowned let router: ClusterRouter
  private let cluster: Cluster
  private var commands: [ClusterCommand] = []
  private var slot: Int?
  private var hasFailed = false
  /// If its connection has closed, `EXEC` replies as if a watched key had changed.
  private var watch: Watch?

  init(router: ClusterRouter, cluster: Cluster) {
    self.router = router
    self.cluster = cluster
  }

  /// Runs a transaction command, or any command after `MULTI`. None may be in flight.
  func run(_ command: ClusterCommand, reply: @escaping (ByteBuffer) -> Void) {
    guard case .transaction(let name) = command.kind else {
      return enqueue(command, command.kind, reply)
    }
    guard (command.arguments.count > 1) == (name == .watch) else {
      if isOpen { hasFailed = true }
      return reply(
        ByteBuffer(error: "ERR wrong number of arguments for '\(command.entry.name)' command"))
    }
    switch (name, isOpen) {
    case (.multi, false):
      isOpen = true
      reply(.ok)
    case (.watch, false): startWatching(command, reply)
    case (.unwatch, false), (.discard, true):
      reset()
      reply(.ok)
    case (.exec, true): execute(command, reply)
    case (.unwatch, true): enqueue(command, .plain, reply)
    case (.multi, true), (.watch, true):
      check(command) { [self] error in
        // These are Valkey's words. Redis has others, and lets the transaction continue.
        if error.errorText?.hasSuffix("not allowed inside a transaction") == true {
          hasFailed = true
        }
        reply(error)
      }
    case (.exec, false): reply(ByteBuffer(error: "ERR EXEC without MULTI"))
    case (.discard, false): reply(ByteBuffer(error: "ERR DISCARD without MULTI"))
    }
  }

  /// Discards the queued commands, and stops watching.
  func reset() {
    router.hold(bytes: -commands.reduce(0) { $0 + $1.memorySize })
    commands = []
    isOpen = false
    hasFailed = false
    slot = nil
    guard let connection = watch.take()?.connection, connection.isOpen else { return }
    connection.send(RESPCommand("UNWATCH").encoded) { [cluster] outcome in
      if case .reply(.ok) = outcome {
        cluster.nodes.release(connection)
      } else {
        connection.close()
      }
    }
  }

  private func startWatching(_ command: ClusterCommand, _ reply: @escaping (ByteBuffer) -> Void) {
    let keys = Array(command.arguments.words.dropFirst())
    let part = ClusterPlan.Part(
      slot: slot ?? HashSlot.of(keys[0]), bytes: command.bytes, keys: keys)
    guard keys.allSatisfy({ HashSlot.of($0) == part.slot }) else {
      // A client that has pipelined its transaction relies on this WATCH.
      hasFailed = true
      return reply(Self.crossSlotError)
    }
    if let watch { return send(SlotRequest(part, .write, completion: reply), watch, ifMoved: .ok) }
    let mode = SlotRequest.Mode.pinning { [self] connection, wasAsking in
      watch = Watch(connection: connection, migratedKeys: wasAsking ? keys : [])
      slot = part.slot
    }
    let request = SlotRequest(part, mode, completion: reply)
    request.onFailure = { [self] in hasFailed = true }
    router.submit(request)
  }

  private func enqueue(
    _ command: ClusterCommand, _ kind: CommandKind, _ reply: @escaping (ByteBuffer) -> Void
  ) {
    let finish: (_ error: ByteBuffer?) -> Void = { [self] error in
      if error == nil { commands.append(command) } else { hasFailed = true }
      if error == nil { router.hold(bytes: command.memorySize) }
      reply(error ?? Self.queued)
    }
    if !command.keys.isEmpty { slot = slot ?? command.slot }
    guard command.keys.allSatisfy({ HashSlot.of($0) == slot }) else {
      return finish(Self.crossSlotError)
    }
    let plan = router.plan(command)
    if case .refuse(let error) = plan { return finish(ByteBuffer(error: error)) }
    guard [.plain, .script, .blocking, .optionallyBlocking].contains(kind), case .forward = plan
    else {
      let name = command.entry.name.uppercased()
      return finish(
        ByteBuffer(error: "ERR redis-proxy: \(name) cannot be part of a transaction in one slot"))
    }
    if command.hasValidArity, !command.keys.isEmpty { return finish(nil) }
    check(command) { finish($0 == .ok ? nil : $0) }
  }

  /// Has a node queue the command in a transaction that it then discards.
  ///
  /// - Parameter completion: Receives the node's error, or else `OK`.
  private func check(_ command: ClusterCommand, _ completion: @escaping (ByteBuffer) -> Void) {
    let discard = ClusterPlan.Part(
      slot: slot ?? command.slot, bytes: RESPCommand("DISCARD").encoded)
    router.submit(SlotRequest(discard, .transaction([command.bytes]), completion: completion))
  }

  private func execute(_ command: ClusterCommand, _ reply: @escaping (ByteBuffer) -> Void) {
    guard !hasFailed else {
      reset()
      return reply(ByteBuffer(error: "EXECABORT Transaction discarded because of previous errors."))
    }
    let part = ClusterPlan.Part(
      slot: slot ?? HashSlot.keyless, bytes: command.bytes, keys: commands.flatMap(\.keys))
    let request = SlotRequest(part, .transaction(commands.map(\.bytes))) { [self] result in
      reset()
      reply(result)
    }
    guard let watch else { return router.submit(request) }
    let aborted = router.settings.version == .two ? "*-1\r\n" : "_\r\n"
    send(request, watch, ifMoved: ByteBuffer(string: aborted))
  }

  /// Sends a request over the watching connection. A watch cannot follow its keys to another node,
  /// or its client to another user, database or protocol version.
  private func send(_ request: SlotRequest, _ watch: Watch, ifMoved fallback: ByteBuffer) {
    let connection = watch.connection
    if connection.key != router.settings { connection.close() }
    guard connection.isOpen else { return request.completion(fallback) }
    if !watch.migratedKeys.isEmpty, Set(request.part.keys).isSubset(of: watch.migratedKeys) {
      request.redirect = (connection.node, isAsking: true)
    }
    request.send(on: connection) { outcome in
      switch outcome {
      case .reply(let reply) where Redirection(reply, from: connection.node) == nil:
        request.completion(reply)
      case .reply, .unsent:
        connection.close()
        request.completion(fallback)
      case .lost: request.completion(ByteBuffer(error: SlotQueue.lostError))
      }
    }
  }
}
