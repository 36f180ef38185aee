import NIOCore
import Redis
import RedisCommands
import RedisTopology
import RedisUpstream

/// Sends each command of one client to a Redis connection (an upstream): a shared one, or a
/// dedicated one to which the client is pinned. A tunnel is a dedicated one that is only relayed.
/// Commands stay buffered until ``PinningStateMachine`` and ``ClientSession`` allow sending them.
final class CommandRouter {
  /// The result of trying to route the next command.
  enum Step { case done, blocked, needsInput }

  private static let maximumInFlight = 1024

  // These four are never accessed re-entrantly. Checks cost 9 % more instructions per command.
  @exclusivity(unchecked) private(set) var input = CommandBuffer()
  @exclusivity(unchecked) private(set) var session: ClientSession
  @exclusivity(unchecked) private(set) var pinning = PinningStateMachine()
  @exclusivity(unchecked) private(set) var route = SharedRoute()
  private(set) var dedicated: UpstreamConnection?
  /// The most recent dedicated connection, even after it was released.
  private(set) var lastDedicated: UpstreamConnection?
  /// Runs most commands instead, once the server has turned out to be a cluster.
  private(set) var cluster: ClusterRouter?
  private(set) var wait = WaitReason.none
  private(set) var lastCommand: (name: String, time: NIODeadline)

  private unowned let client: ClientHandler
  private let worker: ProxyWorker
  private let manager: UpstreamManager
  private let writer: ReplyWriter
  private var dedicatedPool: DedicatedConnectionPool?
  private var writes = WriteHistory()
  private var monitoring: MonitorMode
  /// Whether another client wants the server to send invalidations to this one.
  private var needsTunnel = false

  init(client: ClientHandler) {
    self.client = client
    worker = client.worker
    manager = worker.manager
    writer = client.writer
    session = ClientSession(id: client.id)
    monitoring = MonitorMode(worker.registry)
    lastCommand = ("NULL", client.connectedAt)
  }

  var hasLostTunnel: Bool { dedicated == nil && pinning.pin == .tunnel }
  var isBlocked: Bool { pinning.isBlocked || cluster?.isBlocked == true }

  func suppressesNextReply() -> Bool { session.suppressesNextReply() }
  func receive(_ bytes: ByteBuffer) { input.append(bytes) }
  func releaseEmptyBuffer() { input.releaseIfEmpty() }
  func clearInput() { input.clear() }
  func waitForAdmission() { wait = .admission }

  /// Ends the current wait. Routing continues at the next flush.
  func resume() {
    wait = .none
    client.scheduleFlush()
  }

  /// Releases all server connections after the client has disconnected.
  func tearDown() {
    monitoring.end()
    cluster?.reset()
    writes = WriteHistory()
    lastDedicated = nil
    releaseDedicated()
    input.clear()
    route = SharedRoute()
  }

  // MARK: Dispatch

  /// Tries to route the next buffered command.
  func step() -> Step {
    if needsTunnel, pinning.pin == .none, writer.queue.outstanding == 0 {
      return acquireDedicated(.tunnel, session.key)
    }
    guard input.count > 0 else { return .needsInput }
    if input.isStreaming { return streamNextChunk() }
    do throws(RESPScanError) {
      if pinning.pin == .tunnel { return try sendThroughTunnel() }
      guard writer.hasCapacity(), writer.queue.outstanding < Self.maximumInFlight else {
        return .blocked
      }
      switch try input.peek() {
      case .incomplete: return .needsInput
      case .complete(let command): return dispatch(command, named: command.name)
      case .large(let name): return dispatch(nil, named: name)
      }
    } catch {
      return protocolError(error)
    }
  }

  /// - Parameter command: Nil for a large command that has not fully arrived.
  private func dispatch(_ command: CommandBuffer.Complete?, named name: Range<Int>) -> Step {
    let index = input.index(in: manager.table, name)
    let entry = manager.table.entries[index]
    lastCommand = (entry.name, manager.cachedNow)
    // New clients send SETINFO, and must be able to read from replicas while the primary is down.
    let kind = CommandKind(
      entry, input.words(of: command), isComplete: command != nil,
      handlesSetInfo: manager.table.supportsSetInfo || manager.isPrimaryDown || manager.isCluster)
    if let step = sendToCluster(command, index, kind) { return step }
    let blocks =
      kind == .optionallyBlocking && (command == nil || input.words(of: command).contains("BLOCK"))
    switch pinning.nextAction(
      kind, blocks: blocks, isLarge: command == nil, outstanding: writer.queue.outstanding)
    {
    case .sendShared:
      guard let command else { return protocolError(.bulkTooLong) }
      releaseUnusedDedicated()
      return sendShared(command, index, entry)
    case .sendDedicated:
      if pinning.wouldBlock(kind, blocks: blocks), client.isEnding { return discardInput() }
      return sendDedicated(command, index, entry, kind, blocks: blocks)
    case .waitForReplies: return .blocked
    case .pin(let pin):
      let mayNeverEnd = pin == .tunnel || pinning.wouldBlock(kind, blocks: blocks)
      if mayNeverEnd, client.isEnding { return discardInput() }
      var key = session.key
      // A busy server may refuse SELECT, and these commands need no database.
      if kind == .urgent { key.database = 0 }
      return acquireDedicated(pin, key)
    case .repin(let pin):
      if client.isEnding { return discardInput() }
      pinning.repinned(pin)
      dedicated?.becomeTunnel(of: client)
      return .done
    case .unpin:
      unpin()
      return .done
    case .handleLocally(let sessionCommand):
      guard let command else { return protocolError(.bulkTooLong) }
      releaseUnusedDedicated()
      manager.metrics.commands[index].local += 1
      let arguments = CommandArguments(input.take(command))
      let needsLogin = manager.requiresLogin(session.key)
      perform(session.handle(sessionCommand, arguments, needsLogin: needsLogin))
      return .done
    case .refuseReplication:
      reply(.simpleError("ERR redis-proxy: replication commands are not supported"))
      // The rest of an incomplete command cannot be skipped.
      guard let command else { return discardInput() }
      _ = input.take(command)
      return .done
    case .disconnect: return discardInput()
    }
  }

  /// Returns nil if there is no cluster, or the command is not for it.
  private func sendToCluster(
    _ command: CommandBuffer.Complete?, _ index: Int, _ kind: CommandKind
  ) -> Step? {
    guard let nodes = worker.monitor.cluster, pinning.pin == .none else { return nil }
    guard nodes.serves(session.key) else {
      // A tunnel would outlast the login, and lead to only one node.
      if kind == .changesMode { failCommand(.refused("NOAUTH Authentication required.")) }
      return kind == .changesMode ? .done : nil
    }
    if cluster == nil { cluster = ClusterRouter(client: client, cluster: nodes) }
    guard let router = cluster, router.handles(kind, input.words(of: command)) else { return nil }
    releaseUnusedDedicated()
    if writer.hasBacklog, !input.isFull { return .blocked }
    guard let command else {
      if writer.queue.outstanding == 0 { input.beginStreaming() }
      return input.isStreaming ? .done : .blocked
    }
    guard router.start(input.bytes(of: command), index: index) else { return .blocked }
    if client.isActive { _ = input.take(command) }
    return .done
  }

  private func discardInput() -> Step {
    client.discardInput()
    return .needsInput
  }

  /// Reports malformed input and closes the connection, as Redis does.
  private func protocolError(_ error: RESPScanError) -> Step {
    reply(.simpleError("ERR Protocol error: \(error.detail)"))
    return discardInput()
  }

  /// Records that the next buffered command may write.
  private func recordWrite(
    _ command: CommandBuffer.Complete?, _ entry: CommandInfo, on upstream: UpstreamConnection
  ) {
    writes.recordWrite(on: upstream, epoch: manager.primaryEpoch)
    guard writes.sampleKey == nil, entry.mayHaveKeys else { return }
    let key = entry.keys(in: input.words(of: command)).first
    writes.sampleKey = key.map { ByteBuffer(bytes: $0.readableBytesView.prefix(1024)) }
  }

  // MARK: Replies

  /// Passes reply bytes to the writer and updates the state that depends on them.
  func deliver(_ bytes: ByteBuffer, replies: Int, from upstream: UpstreamConnection) {
    if pinning.pin == .tunnel {
      monitoring.receive(bytes)
      return writer.relay(bytes, replies: replies, from: upstream)
    }
    writer.write(bytes, replies: replies, from: upstream)
    guard worker.tracksWrites else { return }
    route.readYourWrites.completed(
      writer.queue.completed, now: manager.cachedNow, lasting: worker.readYourWrites)
  }

  /// Updates the transaction state from the reply to `command`.
  func observe(_ reply: Span<UInt8>, isError: Bool, to command: TransactionCommand) {
    pinning.receive(reply, isError: isError, to: command)
  }

  /// Unpins the client if its dedicated connection is no longer needed.
  func allRepliesReceived() {
    pinning.allRepliesReceived()
    if dedicated != nil, wait == .none, !pinning.isNewlyPinned, isDedicatedReusable { unpin() }
  }

  private func reply(_ value: RESPValue) {
    guard client.isActive, !session.suppressesNextReply() else { return }
    writer.write(local: ByteBuffer(reply: value, version: session.key.version))
    client.scheduleFlush()
  }

  /// Fails the next buffered command, for which no connection could be opened.
  private func failCommand(_ failure: UpstreamFailure) {
    manager.metrics.refusedCommands[RefusalReason(failure), default: 0] += 1
    guard report(failure, isLogin: false), !input.isStreaming,
      case .complete(let command)? = try? input.peek()
    else { return client.discardInput() }
    switch manager.table.entries[input.index(in: manager.table, command.name)].kind {
    // The following commands must not run outside of the transaction.
    case .transaction(.multi), .transaction(.watch): client.discardInput()
    default: _ = input.take(command)
    }
  }

  /// Sends the client the server's error, where a direct connection would have received one.
  ///
  /// - Parameter isLogin: Whether the failed command carried credentials.
  /// - Returns: False if the client has to be closed, so that it reconnects and logs in again.
  private func report(_ failure: UpstreamFailure, isLogin: Bool) -> Bool {
    guard case .refused(let error) = failure else { return false }
    if failure.rejectsPassword, !isLogin, session.key.identity != .proxy { return false }
    reply(.simpleError(error))
    return RefusalReason(failure) != .serverFull
  }

  // MARK: Session commands

  private func perform(_ action: ClientSession.Action) {
    switch action {
    case .none: break
    case .reply(let value): reply(value)
    case .verify(let change): verify(change)
    case .reset:
      unpin()
      resetSession()
      reply(.simpleString("RESET"))
    case .quit:
      reply(.simpleString("OK"))
      client.discardInput()
    }
  }

  /// Applies a change once the server accepts its user, protocol version and database.
  private func verify(_ change: ClientSession.Change) {
    let verifier = SessionVerifier(manager: manager, current: session.key)
    if let info = verifier.knownInfo(for: change) { return apply(change, info) }
    wait = .internalRequest
    verifier.verify(change) { [self, client] result in
      guard !client.isClosed else { return }
      resume()
      switch result {
      case .success(let accepted): apply(accepted.change, accepted.info)
      case .failure(let failure):
        manager.metrics.refusedClients[RefusalReason(failure), default: 0] += 1
        // The following commands must not run as another user or in another database.
        let isLogin = change.hasCredentials
        let mayContinue = report(failure, isLogin: isLogin)
        if !mayContinue || (failure.rejectsPassword && !isLogin) { client.discardInput() }
      }
    }
  }

  private func apply(_ change: ClientSession.Change, _ info: ServerInfo) {
    let identity = session.key.identity
    let response = session.apply(change, hello: info.hello)
    if response.error == nil { sessionChanged(from: identity) }
    reply(response)
  }

  private func resetSession() {
    let identity = session.key.identity
    session.reset()
    sessionChanged(from: identity)
    route.readYourWrites = ReadYourWrites()
    monitoring.end()
    cluster?.reset()
  }

  private func sessionChanged(from identity: ClientIdentity) {
    if identity != session.key.identity { writes.sampleKey = nil }
    cluster?.endDirectRouting()
    (route.primary, route.reader) = (manager.pools[session.key]?.shared.select(), nil)
  }

  // MARK: Shared connections

  private func sendShared(
    _ command: CommandBuffer.Complete, _ index: Int, _ entry: CommandInfo
  ) -> Step {
    let role = route.role(for: entry, completed: writer.queue.completed, on: worker)
    let choice = route.connection(
      for: role, key: session.key, hasCommandsInFlight: writer.queue.outstanding > 0, on: manager)
    guard case .connection(let upstream) = choice else {
      if case .waitForConnection(let pool) = choice { waitForConnection(in: pool, entry, role) }
      return .blocked
    }
    guard upstream.checkWritable(for: client) else { return .blocked }
    manager.metrics.count(index, upstream.key.role)
    let dropsReply = session.suppressesNextReply()
    let continuesRun = writer.expectReply(from: upstream)
    if !entry.isRead, worker.tracksWrites, role == .primary {
      route.readYourWrites.wrote(writer.queue.expected)
    }
    if entry.mayWrite {
      route.lastWrite = writer.queue.expected
      recordWrite(command, entry, on: upstream)
    }
    if entry.runsScript, upstream.key.role == .primary { upstream.isRunningScript = true }
    upstream.send(
      input.take(command), of: client, continuesRun: continuesRun, dropsReply: dropsReply,
      now: manager.cachedNow)
    return .done
  }

  private func waitForConnection(
    in pool: SharedConnectionPool, _ entry: CommandInfo, _ role: UpstreamRole
  ) {
    wait = .sharedConnection
    // The proxy handles CLIENT SETINFO itself once the primary is down.
    let mayUseReplica =
      role == .reader || entry.name == "client"
      || route.replicaCanRun(entry, completed: writer.queue.completed, at: manager.cachedNow)
    pool.wait(client, mayUseReplica: mayUseReplica) { [self] failure in
      guard !client.isClosed, wait == .sharedConnection else { return }
      resume()
      if let failure, pool.key.role == .primary { failCommand(failure) }
    }
  }

  // MARK: Dedicated connections

  private func acquireDedicated(_ pin: PinningStateMachine.Pin, _ key: UpstreamKey) -> Step {
    if dedicated == nil {
      let pool = manager.pool(key).dedicated
      guard let upstream = pool.acquire(for: client) else {
        wait = .dedicatedConnection
        pool.request(for: client) { [self] result in
          resume()
          switch result {
          case .success(let upstream): (dedicated, dedicatedPool) = (upstream, pool)
          case .failure(let failure): failCommand(failure)
          }
        }
        return .blocked
      }
      (dedicated, dedicatedPool) = (upstream, pool)
    }
    guard let dedicated else { return .blocked }
    pinning.pinned(pin)
    route.primary = nil
    lastDedicated = dedicated
    manager.metrics.pins += 1
    if pin == .tunnel { startTunnel(dedicated) }
    return .done
  }

  /// Whether the dedicated connection has no state left, so that another client can use it.
  private var isDedicatedReusable: Bool {
    writer.queue.outstanding == 0 && !input.isStreaming && dedicated?.isIdle == true
      && pinning.leavesNoState
  }

  /// Returns the dedicated connection to its pool, or closes it if it is not reusable.
  func releaseDedicated() {
    guard let upstream = dedicated, let pool = dedicatedPool else { return }
    let isReusable = isDedicatedReusable
    (dedicated, dedicatedPool) = (nil, nil)
    pool.release(upstream, isReusable: isReusable)
  }

  private func unpin() {
    releaseDedicated()
    pinning.pinned(.none)
  }

  /// Releases a connection that was requested for a large command that has since fully arrived.
  private func releaseUnusedDedicated() {
    if dedicated != nil, pinning.pin == .none { unpin() }
  }

  /// - Parameter command: Nil for a large command, which is then streamed in chunks.
  private func sendDedicated(
    _ command: CommandBuffer.Complete?, _ index: Int, _ entry: CommandInfo,
    _ kind: CommandKind, blocks: Bool
  ) -> Step {
    guard let upstream = dedicated, upstream.checkWritable(for: client) else { return .blocked }
    if kind == .clientAdmin, !pinning.transaction.isOpen, let command {
      manager.metrics.count(index, .primary)
      runAdminCommand(CommandArguments(input.take(command)), on: upstream)
      return .done
    }
    var substitute: RESPCommand?
    if let request = waitNeedingBarrier(command, kind, on: upstream) {
      if !pinning.isQueueing, writer.queue.outstanding > 0 { return .blocked }
      guard pinning.isQueueing || pinning.transaction.isOpen else {
        sendBarrier(request.scope, on: upstream)
        return .blocked
      }
      // A barrier would become part of the transaction.
      substitute = request.unconfirmed(keyPrefix: writes.sampleKey)
    }
    manager.metrics.count(index, .primary)
    var transaction: TransactionCommand?
    if case .transaction(let command) = kind { transaction = command }
    let dropsReply = session.suppressesNextReply()
    // While the command blocks, CLIENT LIST shows the name to clients of other proxies too.
    let setsClientName =
      pinning.pin == .once && command != nil && session.name.readableBytes > 0
      && pinning.wouldBlock(kind, blocks: blocks)
    if setsClientName {
      upstream.sendInternal(RESPCommand("CLIENT", "SETNAME", .bytes(session.name)))
    }
    pinning.sent(kind, blocks: blocks)
    let continuesRun = writer.expectReply(from: upstream)
    if !entry.isRead, worker.tracksWrites { route.readYourWrites.wrote(writer.queue.expected) }
    if entry.mayWrite { recordWrite(command, entry, on: upstream) }
    let bytes = command.map { input.take($0) } ?? ByteBuffer()
    upstream.send(
      substitute?.encoded ?? bytes, of: client, continuesRun: continuesRun,
      transaction: transaction,
      dropsReply: dropsReply, now: manager.cachedNow)
    if setsClientName {
      upstream.send(
        RESPCommand("CLIENT", "SETNAME", "").encoded, of: client,
        continuesRun: writer.expectReply(from: upstream), dropsReply: true, now: manager.cachedNow)
    }
    if command == nil { input.beginStreaming() }
    return .done
  }

  /// Forwards the part of a large command that has arrived.
  private func streamNextChunk() -> Step {
    guard dedicated?.checkWritable(for: client) ?? (cluster != nil) else { return .blocked }
    do throws(RESPScanError) {
      guard let chunk = try input.takeChunk() else { return .needsInput }
      dedicated?.sendRaw(chunk)
      if dedicated == nil { cluster?.append(chunk: chunk, isLast: !input.isStreaming) }
    } catch {
      // The server already has part of the command, so only closing the connection can abort it.
      client.close()
      return .blocked
    }
    return input.isStreaming ? .needsInput : .done
  }

  /// Ends the wait for a request on `upstream`; returns false if the client no longer owns it.
  private func resume(after upstream: UpstreamConnection) -> Bool {
    guard dedicated === upstream else { return false }
    resume()
    return true
  }

  private func runAdminCommand(_ arguments: CommandArguments, on upstream: UpstreamConnection) {
    pinning.sent(.clientAdmin, blocks: false)
    wait = .internalRequest
    let command = ClientAdminCommand(caller: client, upstream: upstream, arguments: arguments) {
      [self] value in
      guard resume(after: upstream) else { return }
      if let value { reply(value) } else { client.closeGracefully() }
    }
    command.run()
  }

  /// Returns the command if it is a `WAIT` or `WAITAOF` that would miss earlier writes.
  private func waitNeedingBarrier(
    _ command: CommandBuffer.Complete?, _ kind: CommandKind, on upstream: UpstreamConnection
  ) -> WaitCommand? {
    guard kind == .waitForReplicas, let request = WaitCommand(input.words(of: command)) else {
      return nil
    }
    return writes.isCovered(request.scope, on: upstream) ? nil : request
  }

  /// Sends a replicated no-op (a barrier), so that the next `WAIT` covers all earlier writes.
  private func sendBarrier(_ scope: WriteHistory.Scope, on upstream: UpstreamConnection) {
    // A direct connection would have been lost together with the writes.
    if writes.mayBeMissing(on: upstream, epoch: manager.primaryEpoch) {
      return client.closeGracefully()
    }
    wait = .internalRequest
    let barrier = ReplicationBarrier(upstream: upstream, keyPrefix: writes.sampleKey)
    barrier.send(writes.isPublishRefused ? .appendOnlyFile : scope) { [self] outcome in
      guard resume(after: upstream) else { return }
      switch outcome {
      case .passed(let reached):
        if reached > scope { writes.isPublishRefused = true }
        writes.recordBarrier(reached, on: upstream, epoch: manager.primaryEpoch)
      case .refused(let error):
        writes.sampleKey = nil
        writes.isPublishRefused = false
        pinning.sent(.plain, blocks: false)
        failCommand(.refused("\(ReplicationBarrier.refusal): \(error)"))
      case .connectionLost: client.closeGracefully()
      }
    }
  }

  // MARK: Tunnels

  /// Returns the server's ID of the client's tunnel. If there is none yet, it is opened soon.
  func requestTunnel() -> Int64? {
    needsTunnel = pinning.pin != .tunnel
    client.scheduleFlush()
    return needsTunnel ? nil : dedicated?.serverInfo.hello?["id"]?.integer
  }

  private func startTunnel(_ upstream: UpstreamConnection) {
    needsTunnel = false
    if session.name.readableBytes > 0 {
      upstream.sendInternal(RESPCommand("CLIENT", "SETNAME", .bytes(session.name)))
    }
    if !writes.isCovered(.replicas, on: upstream) {
      // No barrier can be sent later, because replies in a tunnel are not matched to commands.
      wait = .internalRequest
      upstream.request(ReplicationBarrier.publish) { [self] reply in
        guard resume(after: upstream), let reply, reply.error == nil else { return }
        writes.recordBarrier(.replicas, on: upstream, epoch: manager.primaryEpoch)
      }
    }
    // From now on the server suppresses replies, including the one to this command.
    let mode = session.takeReplyMode()
    if mode != .on { upstream.sendRaw(RESPCommand("CLIENT", "REPLY", "\(mode.rawValue)").encoded) }
    upstream.becomeTunnel(of: client)
  }

  /// Forwards the next command, and watches for the `RESET` that ends the tunnel.
  private func sendThroughTunnel() throws(RESPScanError) -> Step {
    guard let upstream = dedicated, upstream.checkWritable(for: client) else { return .blocked }
    switch try input.peek() {
    case .incomplete: return .needsInput
    case .large:
      writes.recordWrite(on: upstream, epoch: manager.primaryEpoch)
      input.beginStreaming()
    case .complete(let command):
      let index = input.index(in: manager.table, command.name)
      manager.metrics.count(index, .primary)
      let entry = manager.table.entries[index]
      if entry.mayWrite { recordWrite(command, entry, on: upstream) }
      if entry.name == "monitor" { monitoring.commandSent() }
      if entry.kind == .session(.reset), input.words(of: command).count == 1 {
        // The following commands go to shared connections again.
        wait = .internalRequest
        upstream.expectReset()
      }
      let isUnsupported = waitNeedingBarrier(command, entry.kind, on: upstream) != nil
      let bytes = input.take(command)
      if entry.kind == .session(.client), let redirect = TrackingRedirect(bytes, of: client) {
        wait = .internalRequest
        redirect.resolve { [self] in if resume(after: upstream) { upstream.sendRaw($0) } }
      } else {
        upstream.sendRaw(isUnsupported ? WaitCommand.unsupported.encoded : bytes)
      }
    }
    return .done
  }

  /// Leaves the tunnel after a successful `RESET`. The connection is closed, because `RESET` has
  /// also removed the proxy's login.
  func resetEnded(isAccepted: Bool) {
    resume()
    guard isAccepted else { return }
    unpin()
    resetSession()
  }
}
