import NIOCore
import Redis
import ServiceKit

/// Runs one client's commands on a cluster, and writes their replies in command order.
///
/// Commands for different slots run concurrently. One that blocks, keeps state or concerns all
/// shards runs alone. ``CommandRouter`` keeps the commands that only concern the session.
final class ClusterRouter {
  private struct PendingReply {
    var bytes: ByteBuffer?
    let isSuppressed: Bool
  }

  /// While a client holds or expects more bytes than this, its further commands wait.
  private static let pipelineBytes = 1 << 20

  /// Whether a command in flight may wait for what other clients do.
  private(set) var isBlocked = false

  private unowned let client: ClientHandler
  private let worker: ProxyWorker
  private let cluster: Cluster
  private let subscriber: ClusterSubscriber
  private lazy var transaction = ClusterTransaction(router: self, cluster: cluster)
  private var queues: [Int: SlotQueue] = [:]
  private var replies = CircularBuffer<PendingReply>(initialCapacity: 1)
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
    subscriber = ClusterSubscriber(client: client, cluster: cluster)
  }

  deinit { worker.registry.bufferedReplies.add(-heldBytes) }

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
    let command = ClusterCommand(bytes, entry: worker.table.entries[index])
    let kind = CommandKind(command.entry, command.arguments, handlesSetInfo: true)
    let runsAlone = !canPipeline(command, kind)
    guard replies.isEmpty || !runsAlone else { return false }
    isRunningAlone = runsAlone
    let usesReplica =
      worker.splitsReads && command.entry.isRead && !runsAlone
      && !readYourWrites.needsPrimary(at: worker.cachedNow)
    worker.metrics.count(index, usesReplica ? .reader : .primary)
    let reply = reserveReply(to: command)
    if cluster.map.shards.isEmpty {
      isRunningAlone = true
      runOnceSlotsAreKnown(command, kind, until: worker.now + worker.options.connectTimeout, reply)
    } else {
      run(command, kind, usesReplica: usesReplica, reply)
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
    _ = start(bytes, index: worker.table.index(name.readableBytesUInt8Span, 0..<name.readableBytes))
  }

  /// Ends the client's transaction, subscriptions and blocking command.
  func reset() {
    for queue in exchange(&queues, with: [:]).values { queue.cancel() }
    transaction.reset()
    subscriber.reset()
  }

  func submit(_ request: SlotRequest) {
    guard client.isActive else { return }
    let slot = request.part.slot
    let queue = queues[slot] ?? SlotQueue(slot: slot, cluster: cluster, client: client)
    queues[slot] = queue
    queue.append(request)
  }

  func removeQueue(of slot: Int) { queues[slot] = nil }

  /// Counts memory toward the limit for all clients, and closes this one if it takes too much.
  func hold(bytes: Int) {
    let total = worker.registry.bufferedReplies
    heldBytes += bytes
    total.add(bytes)
    guard bytes > 0, heldBytes > Self.pipelineBytes,
      total.count > worker.options.maximumReplyBuffer || heldBytes > 1 << 30
    else { return }
    client.writer.closeSlowClient()
  }

  private func canPipeline(_ command: ClusterCommand, _ kind: CommandKind) -> Bool {
    guard kind == .plain || kind == .optionallyBlocking, !command.blocks, !transaction.isOpen,
      !subscriber.takesAllCommands
    else { return false }
    if !command.keys.isEmpty || command.entry.name == "ping" { return true }
    // A message often announces the writes that precede it.
    return command.entry.name == "publish" && queues.keys.allSatisfy { $0 == HashSlot.keyless }
  }

  private func runOnceSlotsAreKnown(
    _ command: ClusterCommand, _ kind: CommandKind, until deadline: NIODeadline,
    _ reply: @escaping (ByteBuffer) -> Void
  ) {
    guard cluster.map.shards.isEmpty else { return run(command, kind, usesReplica: false, reply) }
    if worker.now >= deadline, case .unhealthy(let reason) = cluster.health {
      return reply(ByteBuffer(error: "CLUSTERDOWN redis-proxy: \(reason)"))
    }
    cluster.refreshSoon()
    worker.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(50)) { [self, client] in
      if client.isActive { runOnceSlotsAreKnown(command, kind, until: deadline, reply) }
    }
  }

  private func run(
    _ command: ClusterCommand, _ kind: CommandKind, usesReplica: Bool,
    _ reply: @escaping (ByteBuffer) -> Void
  ) {
    if subscriber.takesAllCommands { return subscriber.run(command, reply: reply) }
    if case .transaction = kind { return transaction.run(command, kind: kind, reply: reply) }
    if transaction.isOpen { return transaction.run(command, kind: kind, reply: reply) }
    if ClusterSubscriber.handles(command.entry) { return subscriber.run(command, reply: reply) }
    // A client's health check must not depend on one shard.
    if command.arguments.count == 1, command.entry.name == "ping" {
      return reply(ByteBuffer(reply: .simpleString("PONG")))
    }
    isBlocked = command.blocks
    if isBlocked, client.isEnding { return client.closeGracefully() }
    var mode: SlotRequest.Mode = command.entry.isRead ? .read(mayUseReplica: usesReplica) : .write
    if isBlocked || kind == .urgent { mode = .dedicated }
    switch ClusterPlan(command, map: cluster.map) {
    case .forward:
      let part = ClusterPlan.Part(slot: command.slot, bytes: command.bytes, keys: command.keys)
      let request = SlotRequest(part, mode, completion: reply)
      request.runsScript = command.entry.runsScript
      submit(request)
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
          results[index] = result
          hold(bytes: result.readableBytes)
          missing -= 1
          guard missing == 0, client.isActive else { return }
          hold(bytes: -results.reduce(0) { $0 + $1.readableBytes })
          let merged = merge(results.map(\.parsedReply))
          reply(ByteBuffer(reply: merged, version: settings.version))
        })
    }
  }

  // MARK: Replies

  /// Takes the next position among the replies, and returns the function that fills it.
  private func reserveReply(to command: ClusterCommand) -> (ByteBuffer) -> Void {
    let number = writtenReplies + replies.count
    let size = command.memorySize
    replies.append(PendingReply(isSuppressed: client.router.suppressesNextReply()))
    client.writer.expectWholeReply()
    if worker.tracksWrites, !command.entry.isRead { readYourWrites.wrote(number + 1) }
    hold(bytes: size)
    return { [self, client] reply in
      guard client.isActive else { return }
      replies[offset: number - writtenReplies].bytes = reply
      expectedReplyBytes = max(reply.readableBytes, expectedReplyBytes * 7 / 8)
      hold(bytes: reply.readableBytes - size)
      client.scheduleFlush()
    }
  }

  /// Writes the replies that no earlier one is missing for.
  func writeReplies() {
    var output = ByteBuffer()
    var count = 0
    while let bytes = replies.first?.bytes {
      count += 1
      hold(bytes: -bytes.readableBytes)
      if replies.removeFirst().isSuppressed { continue }
      if output.readableBytes == 0 { output = bytes } else { output.writeImmutableBuffer(bytes) }
    }
    guard count > 0 else { return }
    writtenReplies += count
    isBlocked = false
    readYourWrites.completed(writtenReplies, now: worker.cachedNow, lasting: worker.readYourWrites)
    client.writer.write(whole: output, replies: count)
  }
}
