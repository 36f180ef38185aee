import NIOCore
import Redis
import RedisCommands
import RedisTopology
import RedisUpstream
import ServiceKit

/// Runs one client's commands on a cluster, and writes their replies in command order.
///
/// Commands for different slots run concurrently. One that blocks, keeps state or concerns all
/// shards runs alone. ``CommandRouter`` keeps the commands that only concern the session.
///
/// A command with one key is sent *directly*, without being split into words and without a
/// ``SlotQueue``. As soon as anything else happens, queues take over all commands in flight.
final class ClusterRouter {
  /// While a client holds or expects more bytes than this, its further commands wait.
  private static let pipelineBytes = 1 << 20

  /// Whether a command in flight may wait for what other clients do.
  private(set) var isBlocked = false
  let subscriber: ClusterSubscriber

  private unowned let client: ClientHandler
  private let worker: ProxyWorker
  private let manager: UpstreamManager
  private let cluster: Cluster
  private let total: ReplyBacklog.Total
  private lazy var transaction = ClusterTransaction(router: self, cluster: cluster)
  private var queues: [Int: SlotQueue] = [:]
  private var replies = CircularBuffer<PendingReply>(initialCapacity: 1)
  private var primaries = PrimaryConnections()
  /// The direct commands in flight that no queue has taken over.
  private var directCount = 0
  private var writtenReplies = 0
  private var readYourWrites = ReadYourWrites()
  /// Whether the command in flight must end before the next one starts.
  private var isRunningAlone = false
  /// The part of a large command that has arrived.
  private var largeCommand = ByteBuffer()
  /// The size of the commands and replies that are in memory for this client.
  private var heldBytes = 0
  /// A decaying maximum. A node cannot be paused for one client, so this limits what it is asked.
  private var expectedReplyBytes = ClusterRouter.pipelineBytes / 16

  init(client: ClientHandler, cluster: Cluster) {
    self.client = client
    self.cluster = cluster
    worker = client.worker
    manager = worker.manager
    total = worker.registry.bufferedReplies
    subscriber = ClusterSubscriber(client: client, cluster: cluster)
  }

  deinit { total.add(-heldBytes) }

  /// The client's user, protocol version and database.
  var settings: UpstreamKey { client.router.session.key }

  /// Whether commands of this kind are for this router.
  func handles(_ kind: CommandKind, _ arguments: @autoclosure () -> CommandArguments) -> Bool {
    switch kind {
    case .session(.quit), .session(.reset), .replication, .httpRequest: false
    case .clientAdmin where arguments().has("UNBLOCK", at: 1): true
    case .session, .clientAdmin: transaction.isOpen || subscriber.takesAllCommands
    default: true
    }
  }

  /// Starts the next command, unless it has to wait for earlier replies.
  ///
  /// - Parameter index: The command's index in the worker's table.
  /// - Returns: False if it has to wait.
  func start(_ bytes: ByteBuffer, index: Int) -> Bool {
    let expectedBytes = heldBytes + replies.count * expectedReplyBytes
    if !replies.isEmpty, isRunningAlone || expectedBytes > Self.pipelineBytes { return false }
    let entry = manager.table.entries[index]
    let mayUseReplica =
      manager.splitsReads && entry.isRead && !readYourWrites.needsPrimary(at: manager.cachedNow)
    if !mayUseReplica, sendDirectly(bytes, entry) {
      manager.metrics.count(index, .primary)
      return true
    }
    let command = ClusterCommand(bytes, entry: entry)
    let runsAlone = !canPipeline(command)
    guard replies.isEmpty || !runsAlone else { return false }
    isRunningAlone = runsAlone
    let usesReplica = mayUseReplica && !runsAlone
    manager.metrics.count(index, usesReplica ? .reader : .primary)
    let pending = reserveReply(to: bytes, entry, size: command.memorySize)
    let reply = { [self, client] in if client.isActive { fill(pending, with: $0) } }
    if cluster.map.shards.isEmpty || !cluster.knows(command.entry) {
      isRunningAlone = true
      runOnceKnown(command, until: manager.now + manager.options.connectTimeout, reply)
    } else {
      run(command, usesReplica: usesReplica, reply)
    }
    return true
  }

  /// Collects a large command, which may have to be sent twice. None may be in flight.
  func append(chunk: ByteBuffer, isLast: Bool) {
    largeCommand.writeImmutableBuffer(chunk)
    hold(bytes: chunk.readableBytes)
    guard isLast, client.isActive else { return }
    let bytes = exchange(&largeCommand, with: ByteBuffer())
    hold(bytes: -bytes.readableBytes)
    let name = CommandArguments(bytes).words[0]
    _ = start(
      bytes, index: manager.table.index(name.readableBytesUInt8Span, 0..<name.readableBytes))
  }

  /// Ends the client's transaction, subscriptions and blocking command.
  func reset() {
    for queue in exchange(&queues, with: [:]).values { queue.cancel() }
    transaction.reset()
    subscriber.reset()
  }

  func plan(_ command: ClusterCommand) -> ClusterPlan {
    ClusterPlan(command, map: cluster.map, scripts: worker.registry.keySearches)
  }

  func submit(_ request: SlotRequest) {
    guard client.isActive else { return }
    if directCount > 0 { endDirectRouting() }
    queue(of: request.part.slot).append(request)
  }

  private func queue(of slot: Int) -> SlotQueue {
    let queue = queues[slot] ?? SlotQueue(slot: slot, cluster: cluster, client: client)
    queues[slot] = queue
    return queue
  }

  func removeQueue(of slot: Int) { queues[slot] = nil }

  /// Counts memory toward the limit for all clients, and closes this one if it takes too much.
  func hold(bytes: Int) {
    heldBytes += bytes
    total.add(bytes)
    guard bytes > 0, heldBytes > Self.pipelineBytes,
      total.count > manager.options.maximumReplyBuffer || heldBytes > 1 << 30
    else { return }
    client.writer.closeSlowClient()
  }

  private func canPipeline(_ command: ClusterCommand) -> Bool {
    guard command.kind == .plain || command.kind == .optionallyBlocking, !command.blocks,
      !transaction.isOpen, !subscriber.takesAllCommands
    else { return false }
    if !command.keys.isEmpty || command.entry.name == "ping" { return true }
    // A message often announces the writes that precede it.
    return command.entry.name == "publish" && directCount == 0
      && queues.keys.allSatisfy { $0 == HashSlot.keyless }
  }

  /// Runs a command once the cluster's slots and its command table have been read.
  private func runOnceKnown(
    _ command: ClusterCommand, until deadline: NIODeadline, _ reply: @escaping (ByteBuffer) -> Void
  ) {
    let command = ClusterCommand(command.bytes, entry: manager.table[command.arguments[0] ?? ""])
    let isLate = manager.now >= deadline
    if !cluster.map.shards.isEmpty, isLate || cluster.knows(command.entry) {
      return run(command, usesReplica: false, reply)
    }
    if isLate, case .unhealthy(let reason) = cluster.health {
      return reply(ByteBuffer(error: "CLUSTERDOWN redis-proxy: \(reason)"))
    }
    cluster.refreshSoon()
    manager.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(50)) { [self, client] in
      if client.isActive { runOnceKnown(command, until: deadline, reply) }
    }
  }

  private func run(
    _ command: ClusterCommand, usesReplica: Bool, _ reply: @escaping (ByteBuffer) -> Void
  ) {
    if subscriber.takesAllCommands { return subscriber.run(command, reply: reply) }
    let command = worker.registry.keySearches.hidingUnknownScripts(in: command)
    if case .transaction = command.kind { return transaction.run(command, reply: reply) }
    if transaction.isOpen { return transaction.run(command, reply: reply) }
    if ClusterSubscriber.handles(command.entry) { return subscriber.run(command, reply: reply) }
    // A client's health check must not depend on one shard.
    if command.arguments.count == 1, command.entry.name == "ping" {
      return reply(ByteBuffer(reply: .simpleString("PONG")))
    }
    isBlocked = command.blocks
    if isBlocked, client.isEnding { return client.closeGracefully() }
    var mode: SlotRequest.Mode = command.entry.isRead ? .read(mayUseReplica: usesReplica) : .write
    if isBlocked || command.kind == .urgent { mode = .dedicated }
    switch plan(command) {
    case .forward: submit(SlotRequest(command, mode, completion: reply))
    case .split(let parts, let merge): submit(parts, mode, merge: merge, reply)
    case .refuse(let error): reply(ByteBuffer(error: error))
    }
  }

  private func submit(
    _ parts: [ClusterPlan.Part], _ mode: SlotRequest.Mode, merge: @escaping ClusterPlan.Merge,
    _ reply: @escaping (ByteBuffer) -> Void
  ) {
    var results = [ByteBuffer](repeating: ByteBuffer(), count: parts.count)
    var missing = parts.count
    for (index, part) in parts.enumerated() {
      submit(
        SlotRequest(part, mode) { [self] result in
          results[index] = ByteBuffer(buffer: result)
          hold(bytes: result.readableBytes)
          missing -= 1
          guard missing == 0, client.isActive else { return }
          hold(bytes: -results.reduce(0) { $0 + $1.readableBytes })
          let merged = merge(results.map(\.parsedReply))
          reply(ByteBuffer(reply: merged, version: settings.version))
        })
    }
  }

  // MARK: Direct commands

  /// Returns false if the command needs a queue.
  private func sendDirectly(_ bytes: ByteBuffer, _ entry: CommandInfo) -> Bool {
    guard entry.hasOneKey, queues.isEmpty, !transaction.isOpen, !subscriber.takesAllCommands,
      let slot = HashSlot.ofFirstArgument(of: bytes)
    else { return false }
    guard let connection = primaries.connection(for: slot, in: cluster) else {
      if directCount == 0 { primaries.update(from: cluster, settings: settings) }
      return false
    }
    isRunningAlone = false
    directCount += 1
    let pending = reserveReply(to: bytes, entry, size: bytes.readableBytes + 256)
    // The reservation can exceed the limit on memory, which closes the client.
    guard client.isActive else { return true }
    pending.directConnection = connection
    connection.send(bytes) { [self, client] in
      if client.isActive { receive($0, for: pending) }
      pending.receive = nil
    }
    return true
  }

  private func receive(_ outcome: RequestConnection.Outcome, for pending: PendingReply) {
    if pending.receive == nil, case .reply(let reply) = outcome, !reply.isError {
      pending.directConnection = nil
      directCount -= 1
      manager.metrics.replied(.primary, after: manager.cachedNow - pending.startedAt)
      return fill(pending, with: reply)
    }
    if directCount > 0 { endDirectRouting() }
    pending.receive?(outcome)
  }

  /// Hands the direct commands in flight over to queues. Call it when the client's settings change.
  func endDirectRouting() {
    primaries = PrimaryConnections()
    directCount = 0
    for pending in replies {
      guard let connection = pending.directConnection.take() else { continue }
      let command = ClusterCommand(pending.command, entry: pending.entry)
      let request = SlotRequest(
        command, command.entry.isRead ? .read(mayUseReplica: false) : .write
      ) {
        [self] in fill(pending, with: $0)
      }
      pending.receive = queue(of: command.slot).expect(
        request, on: connection, since: pending.startedAt)
    }
  }

  // MARK: Replies

  /// Takes the next position among the replies.
  private func reserveReply(to command: ByteBuffer, _ entry: CommandInfo, size: Int) -> PendingReply
  {
    let client = client
    let pending = PendingReply(
      to: command, entry: entry, size: size, isSuppressed: client.router.suppressesNextReply(),
      now: manager.cachedNow)
    replies.append(pending)
    client.writer.expectWholeReply()
    if worker.tracksWrites, !entry.isRead { readYourWrites.wrote(writtenReplies + replies.count) }
    hold(bytes: size)
    return pending
  }

  private func fill(_ pending: PendingReply, with reply: ByteBuffer) {
    // Behind a slow reply, this one would retain a whole receive buffer for long.
    let isHeldUp =
      replies.first.map { manager.cachedNow - $0.startedAt > .milliseconds(20) } == true
    pending.bytes = isHeldUp ? ByteBuffer(buffer: reply) : reply
    expectedReplyBytes = max(reply.readableBytes, expectedReplyBytes * 7 / 8)
    hold(bytes: reply.readableBytes)
    client.scheduleFlush()
  }

  /// Writes the replies that no earlier one is missing for.
  func writeReplies() {
    var count = 0
    var size = 0
    var commandSizes = 0
    while count < replies.count, let length = replies[offset: count].bytes?.readableBytes {
      count += 1
      size += length
    }
    guard count > 0 else { return }
    var output = ByteBuffer()
    if count > 1 { output.reserveCapacity(size) }
    for _ in 0..<count {
      let reply = replies.removeFirst()
      commandSizes += reply.commandSize
      guard let bytes = reply.bytes, !reply.isSuppressed else { continue }
      if count == 1 { output = bytes } else { output.writeImmutableBuffer(bytes) }
    }
    hold(bytes: -size - commandSizes)
    writtenReplies += count
    isBlocked = false
    readYourWrites.completed(writtenReplies, now: manager.cachedNow, lasting: worker.readYourWrites)
    client.writer.write(whole: output, replies: count)
  }
}
