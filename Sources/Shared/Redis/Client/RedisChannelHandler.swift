import NIOCore

/// The channel handler of a ``RedisClient``'s connection. It runs the ``RedisHandshake``, then
/// writes commands and matches replies to them.
final class RedisChannelHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private enum State {
    case idle
    case handshaking(RedisHandshake, deadline: Scheduled<Void>)
    case ready(closed: EventLoopPromise<RedisSession.End>)
    case closed
  }

  /// The target size of one batched write, in bytes.
  private static let writeLength = 64 << 10

  private let configuration: RedisConfiguration
  private let dispatcher: CommandDispatcher
  private let ready: EventLoopPromise<RedisSession>
  private let handshakeDeadline: NIODeadline
  private var state = State.idle
  private var parser: RESPParser
  private var inFlight = InFlightCommands()
  private var context: ChannelHandlerContext?
  private var isFlushing = false
  private var replies: [(PendingCommand, RESPValue)] = []
  private var replyCount = 0
  /// Whether replies are overdue, so that no new commands are sent.
  private var isUnresponsive = false
  /// Why the connection is being closed, if this side initiated it.
  private var reason: RedisError?

  /// - Parameter ready: Completed with the result of the handshake.
  init(
    configuration: RedisConfiguration, dispatcher: CommandDispatcher,
    ready: EventLoopPromise<RedisSession>,
    deadline: NIODeadline
  ) {
    self.configuration = configuration
    self.dispatcher = dispatcher
    self.ready = ready
    handshakeDeadline = deadline
    parser = RESPParser(limits: configuration.replyLimits)
  }

  private var address: String { configuration.address.description }

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    if context.channel.isActive { startHandshake(context) }
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    // If the server closed the connection just before this handler was added, no other event
    // arrives, and the attempt would never end.
    if case .idle = state { end() }
    self.context = nil
  }

  func channelActive(context: ChannelHandlerContext) {
    startHandshake(context)
    context.fireChannelActive()
  }

  private func startHandshake(_ context: ChannelHandlerContext) {
    guard case .idle = state else { return }
    let handshake = RedisHandshake(configuration)
    let deadline = context.eventLoop.assumeIsolated().scheduleTask(deadline: handshakeDeadline) {
      self.handshakeTimedOut()
    }
    state = .handshaking(handshake, deadline: deadline)
    write(handshake.begin(), context)
  }

  private func handshakeTimedOut() {
    guard case .handshaking(let handshake, _) = state else { return }
    fail(
      RedisError(
        .timedOut, address: address,
        "connected, but no \(handshake.expectedReply) within \(configuration.connectTimeout)"))
  }

  // MARK: Replies

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    parser.append(unwrapInboundIn(data))
    do throws(RESPError) {
      while let value = try parser.next() { receive(value, context) }
      deliverReplies()
      if let reason, inFlight.isEmpty { fail(reason) }
    } catch {
      deliverReplies()
      fail(RedisError(.protocolViolation, address: address, "invalid reply", cause: error))
    }
  }

  private func receive(_ value: RESPValue, _ context: ChannelHandlerContext) {
    // Push messages, such as invalidations, are not replies and were not requested.
    if case .push = value { return }
    switch state {
    case .handshaking(let handshake, let deadline):
      var handshake = handshake
      let action = handshake.receive(value)
      state = .handshaking(handshake, deadline: deadline)
      switch action {
      case .send(let command): write(command, context)
      case .fail(let error): fail(error)
      case .ready(let version): becomeReady(version, context)
      }
    case .ready:
      guard let pending = inFlight.removeFirst() else {
        fail(
          RedisError(.protocolViolation, address: address, "received a reply without a command"))
        return
      }
      replies.append((pending, value))
      if value.isReplicaError, configuration.requirement != .none, reason == nil { beginDraining() }
    case .idle, .closed: return
    }
  }

  /// Sends no more commands. Those in flight still get their replies, which show that they have
  /// not run.
  private func beginDraining() {
    reason = RedisError(
      .server(code: ServerRequirement.replicaCode), address: address,
      "the server has become a replica")
    dispatcher.holdCommands()
  }

  /// Completes the commands of one read. The queue's capacity and state are updated first, so that
  /// a caller can send its next command immediately.
  private func deliverReplies() {
    guard !replies.isEmpty else { return }
    replyCount += replies.count
    dispatcher.release(count: replies.count, length: replies.reduce(0) { $0 + $1.0.length })
    // `checkResponsive()` can write, and a failed write re-enters this method.
    var completed = exchange(&replies, with: [])
    checkResponsive()
    for (pending, value) in completed { pending.succeed(value) }
    completed.removeAll(keepingCapacity: completed.count <= 1024)
    if replies.isEmpty { replies = completed }
  }

  private func becomeReady(_ version: RESPVersion, _ context: ChannelHandlerContext) {
    guard case .handshaking(_, let deadline) = state else { return }
    deadline.cancel()
    let closed = context.eventLoop.makePromise(of: RedisSession.End.self)
    state = .ready(closed: closed)
    ready.succeed(
      RedisSession(channel: context.channel, version: version, closed: closed.futureResult))
    dispatcher.connectionIsReady(self)
  }

  // MARK: Commands

  private func write(_ command: RESPCommand, _ context: ChannelHandlerContext) {
    context.writeAndFlush(wrapOutboundOut(command.encoded), promise: nil)
  }

  /// Sends queued commands while the socket is writable. The rest stay queued and can still expire.
  ///
  /// A write can re-enter this handler through a writability change or a close. The loop handles
  /// both.
  func flush() {
    guard let context, !isFlushing else { return }
    isFlushing = true
    let now = context.eventLoop.now
    var batch: [QueuedCommand] = []
    while case .ready = state, context.channel.isWritable {
      dispatcher.take(into: &batch, length: Self.writeLength)
      guard !batch.isEmpty else { break }
      write(batch, at: now, context)
      batch.removeAll(keepingCapacity: true)
    }
    isFlushing = false
  }

  private func write(
    _ batch: [QueuedCommand], at now: NIODeadline, _ context: ChannelHandlerContext
  ) {
    var buffer = context.channel.allocator.buffer(
      capacity: batch.reduce(0) { $0 + $1.pending.length })
    for entry in batch {
      if entry.pending.deadline <= now { entry.pending.expire() }
      guard entry.pending.markSent() else {
        dispatcher.release(count: 1, length: entry.pending.length)
        continue
      }
      inFlight.append(entry.pending, at: now)
      entry.command.write(into: &buffer)
    }
    // Flush every batch, because with TLS only flushed bytes count against writability.
    if buffer.readableBytes > 0 {
      context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
    }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { flush() }
    context.fireChannelWritabilityChanged()
  }

  /// Fails the commands whose deadline has passed, and closes the connection if it has stalled.
  func checkDeadlines(at now: NIODeadline) {
    // Do this first, because a caller that times out below may retry immediately.
    if !isUnresponsive, let limit = configuration.unresponsiveTimeout,
      inFlight.age(at: now) >= TimeAmount(limit)
    {
      isUnresponsive = true
      dispatcher.markUnresponsive(RedisError(.timedOut, address: address, "no reply for \(limit)"))
    }
    for pending in inFlight.expired(at: now) { pending.expire() }
    guard inFlight.age(at: now) > TimeAmount(configuration.stallTimeout) else { return }
    fail(
      RedisError(
        .timedOut, address: address,
        "no reply for \(configuration.stallTimeout), the connection was closed"))
  }

  /// Accepts commands again once no reply is overdue.
  private func checkResponsive() {
    guard isUnresponsive, reason == nil, case .ready = state, let context,
      let limit = configuration.unresponsiveTimeout,
      inFlight.age(at: context.eventLoop.now) < TimeAmount(limit)
    else { return }
    isUnresponsive = false
    dispatcher.connectionIsReady(self)
  }

  // MARK: Closing

  private func fail(_ error: RedisError) {
    reason = reason ?? error
    if case .handshaking = state { end() }
    context?.close(promise: nil)
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // A server that rejects the handshake may just disconnect. `end()` reports the likely causes.
    if case .handshaking = state, error is IOError {
      context.close(promise: nil)
    } else {
      fail(ConnectionErrors.describe(error, address: configuration.address))
    }
  }

  func channelInactive(context: ChannelHandlerContext) {
    end()
    context.fireChannelInactive()
  }

  private func end() {
    let previous = state
    state = .closed
    let lost =
      reason ?? RedisError(.connectionClosed, address: address, "the connection was closed")
    switch previous {
    case .closed: return
    case .idle: ready.fail(reason ?? ConnectionErrors.closedDuringHandshake(address: address))
    case .handshaking(_, let deadline):
      deadline.cancel()
      ready.fail(reason ?? ConnectionErrors.closedDuringHandshake(address: address))
    case .ready(let closed):
      deliverReplies()
      dispatcher.connectionHasEnded(self)
      failInFlight(lost)
      closed.succeed(RedisSession.End(reason: lost, replyCount: replyCount))
    }
  }

  private func failInFlight(_ reason: RedisError) {
    let pendingCommands = inFlight.removeAll()
    dispatcher.release(
      count: pendingCommands.count, length: pendingCommands.reduce(0) { $0 + $1.length })
    let kind: RedisError.Kind =
      reason.kind == .protocolViolation ? .protocolViolation : .connectionClosed
    for pending in pendingCommands {
      pending.fail(kind, "the connection ended before the reply", cause: reason)
    }
  }
}
