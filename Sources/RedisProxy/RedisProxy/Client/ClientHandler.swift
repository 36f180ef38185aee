import NIOCore
import RedisCommands
import RedisUpstream

/// The channel handler of one connection from a Redis client to the proxy.
///
/// It passes received bytes to a ``CommandRouter`` and replies to a ``ReplyWriter``, and closes the
/// channel when ``ClientLifecycle`` says so. An upstream is a connection to a Redis server. A
/// dedicated one is reserved for this client; a tunnel is a dedicated one that relays replies
/// without matching them to commands, as after `SUBSCRIBE`.
final class ClientHandler: ChannelDuplexHandler, UpstreamClient {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = Never
  typealias OutboundIn = Never
  typealias OutboundOut = ByteBuffer

  /// How long a closing client may take to read the replies that were already written.
  private static let lingerTimeout = TimeAmount.seconds(60)

  let worker: ProxyWorker
  let manager: UpstreamManager
  /// The value of `CLIENT ID`.
  let id: Int
  let connectedAt: NIODeadline
  private(set) lazy var writer = ReplyWriter(client: self)
  private(set) lazy var router = CommandRouter(client: self)
  /// Whether the client counts against `--max-connections`.
  private(set) var isAdmitted = false

  private var context: ChannelHandlerContext?
  private var lifecycle = ClientLifecycle()
  private var lingerTimer: Scheduled<Void>?
  private var isRouting = false
  private var isFlushScheduled = false
  private var hasPendingRead = false

  init(worker: ProxyWorker, id: Int) {
    self.worker = worker
    manager = worker.manager
    self.id = id
    connectedAt = manager.now
  }

  var channel: (any Channel)? { context?.channel }
  var isActive: Bool { lifecycle.isActive }
  var isEnding: Bool { lifecycle.isEnding }
  var isClosed: Bool { lifecycle.isClosed }

  // MARK: Channel events

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    writer.open(context)
    isAdmitted = worker.add(self)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard lifecycle.acceptsInput else { return }
    manager.updateCachedNow()
    router.receive(unwrapInboundIn(data))
    writer.resumeUpstreams()
    routeCommands()
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    router.releaseEmptyBuffer()
    if writer.needsFlush { scheduleFlush() }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case ChannelEvent.inputClosed = event { endInput(.halfClosed) }
    context.fireUserInboundEventTriggered(event)
  }

  func read(context: ChannelHandlerContext) {
    if shouldRead { context.read() } else { hasPendingRead = true }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable {
      if writer.hasBacklog { scheduleFlush() }
      writer.resumeUpstreams()
      routeCommands()
      closeIfDone()
    }
    context.fireChannelWritabilityChanged()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

  func channelInactive(context: ChannelHandlerContext) {
    tearDown()
    context.fireChannelInactive()
  }

  func handlerRemoved(context: ChannelHandlerContext) { tearDown() }

  // MARK: Commands and replies

  private var shouldRead: Bool {
    let router = router
    return router.wait != .admission && !router.input.isFull
      && lifecycle.shouldRead(isStreaming: router.input.isStreaming)
  }

  private func resumeReading() {
    guard hasPendingRead, shouldRead else { return }
    hasPendingRead = false
    context?.read()
  }

  /// Routes buffered commands until one has to wait or the buffer is empty.
  private func routeCommands() {
    let router = router
    guard !isRouting, lifecycle.isActive, router.wait == .none else { return }
    isRouting = true
    var step = CommandRouter.Step.done
    while step == .done, lifecycle.isActive, router.wait == .none { step = router.step() }
    lifecycle.needsInput = step == .needsInput
    isRouting = false
    resumeReading()
  }

  func deliver(_ bytes: ByteBuffer, replies: Int, from upstream: UpstreamConnection) {
    guard lifecycle.isActive else { return }
    router.deliver(bytes, replies: replies, from: upstream)
    scheduleFlush()
  }

  func observe(_ reply: Span<UInt8>, isError: Bool, to command: TransactionCommand) {
    router.observe(reply, isError: isError, to: command)
  }

  func resetEnded(isAccepted: Bool) { router.resetEnded(isAccepted: isAccepted) }

  func moveReads(from old: UpstreamConnection, to new: UpstreamConnection) -> Bool {
    writer.moveReplies(from: old, to: new, unlessBefore: router.route.lastWrite)
  }

  func closeSlowClient() { writer.closeSlowClient() }

  /// Schedules ``flush()`` for the end of this event loop iteration.
  func scheduleFlush() {
    guard !isFlushScheduled else { return }
    isFlushScheduled = true
    manager.scheduleFlush(self)
  }

  /// Flushes the written replies, then retries the commands that had to wait.
  func flush() {
    isFlushScheduled = false
    guard context != nil else { return }
    router.cluster?.writeReplies()
    writer.flush()
    routeCommands()
    closeIfDone()
  }

  // MARK: Admission

  /// Starts to serve a client that was queued because of the connection limit.
  func admit() {
    guard router.wait == .admission else { return }
    isAdmitted = true
    router.resume()
    resumeReading()
  }

  /// Rejects a client that was queued for too long.
  func reject() {
    guard context != nil else { return }
    manager.metrics.refusedClients[.clientLimit, default: 0] += 1
    router.resume()
    writer.write(local: ByteBuffer(string: "-ERR max number of clients reached\r\n"))
    closeGracefully()
  }

  // MARK: Closing

  /// Runs the commands that were already received, then closes after their replies.
  func endInput(_ reason: ClientLifecycle.EndOfInput) {
    guard !isClosed else { return }
    lifecycle.endInput(reason)
    manager.updateCachedNow()
    routeCommands()
    // As in Redis, a blocked command must not consume an element for a client that is leaving. A
    // tunnel has no last reply to wait for.
    if router.pinning.pin == .tunnel || router.isBlocked { return closeGracefully() }
    closeIfDone()
  }

  /// Drops the commands that have not been forwarded, and closes after the remaining replies.
  func discardInput() {
    lifecycle.discardInput()
    router.clearInput()
    closeIfDone()
  }

  /// Releases a dedicated connection that is no longer needed, and closes after the last reply.
  private func closeIfDone() {
    guard lifecycle.isActive else { return }
    let router = router
    let outstanding = writer.queue.outstanding
    if outstanding == 0 {
      router.allRepliesReceived()
      if router.hasLostTunnel { return closeGracefully() }
    }
    let action = lifecycle.nextAction(
      outstandingReplies: outstanding, isStreaming: router.input.isStreaming)
    if action == .close, router.wait == .none { closeGracefully() }
  }

  /// Closes once the client has read what was written. Outstanding replies are dropped.
  func closeGracefully() {
    guard lifecycle.isActive, let context else { return }
    lifecycle.beginClosing()
    router.releaseDedicated()
    router.cluster?.reset()
    router.clearInput()
    writer.close(writingBacklog: true)
    let written = context.eventLoop.makePromise(of: Void.self)
    written.futureResult.assumeIsolated().whenComplete { _ in self.close() }
    context.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: written)
    guard !isClosed else { return }
    lingerTimer = context.eventLoop.assumeIsolated().scheduleTask(in: Self.lingerTimeout) {
      self.close()
    }
  }

  /// Closes immediately and drops unwritten replies. With TLS the channel ends a moment later.
  func close() {
    guard let context else { return }
    lifecycle.beginClosing()
    router.clearInput()
    writer.close(writingBacklog: false)
    context.close(promise: nil)
  }

  private func tearDown() {
    guard !isClosed else { return }
    lifecycle.channelClosed()
    lingerTimer?.cancel()
    context = nil
    router.tearDown()
    writer.close(writingBacklog: false)
    worker.remove(self)
  }
}
