package import NIOCore
import NIOSSL
import Redis
import RedisCommands

/// A pipelined connection that passes each whole reply to a closure. Commands may be sent while it
/// connects.
///
/// It serves the nodes of a cluster, whose replies may have to be merged, and the proxy's own
/// monitoring. It also performs the handshake for an ``UpstreamConnection``.
package final class RequestConnection: ChannelInboundHandler, RemovableChannelHandler {
  package typealias InboundIn = ByteBuffer
  package typealias OutboundOut = ByteBuffer

  package enum Outcome {
    case reply(ByteBuffer)
    /// The connection could not be opened, so the command has not run.
    case unsent(UpstreamFailure)
    /// The connection has ended. The command may have run.
    case lost
  }

  /// A bare function would need another allocation in a generic collection.
  private struct Waiter { let receive: (Outcome) -> Void }

  private enum State {
    case opening(UpstreamHandshake?)
    case open
    case closed
  }

  /// The number of calls of ``check()`` without a reply after which a node counts as silent.
  private static let silenceLimit = 2
  /// The start of the push message that is the reply to `SUBSCRIBE`.
  private static let confirmation: StaticString = ">3\r\n$9\r\nsubscribe\r\n"

  package let node: NodeAddress
  package let key: UpstreamKey
  package let retireAt: NIODeadline
  package private(set) var lastUse: NIODeadline
  /// Receives everything for which no command waits, and the end of the connection.
  package var onUnsolicited: ((Outcome) -> Void)?
  /// Called after the handshake, before any command is sent.
  package var onOpen: ((ServerInfo) -> Void)?
  /// Called once, before the pending commands fail. The failure is nil if the server is not at fault.
  package var onClose: ((UpstreamFailure?, _ wasOpen: Bool) -> Void)?
  /// The calls of ``check()`` since the server last sent something.
  package private(set) var missedChecks = 0

  private unowned let manager: UpstreamManager
  private var state: State
  private var context: ChannelHandlerContext?
  private var outbound = ByteBuffer()
  private var waiters = CircularBuffer<Waiter>()
  private var assembler: ReplyAssembler

  /// - Parameter handshake: Nil for monitoring: commands are sent as soon as the socket is
  ///   connected, and a reply may have 1 MiB.
  package init(
    to node: NodeAddress, key: UpstreamKey, handshake: UpstreamHandshake?, manager: UpstreamManager
  ) {
    self.node = node
    self.key = key
    self.manager = manager
    retireAt = manager.connector.retirementTime()
    lastUse = manager.now
    state = .opening(handshake)
    assembler = ReplyAssembler(
      limit: min(manager.options.maximumReplyBuffer, handshake == nil ? 1 << 20 : 1 << 30))
  }

  package var isOpen: Bool { if case .open = state { true } else { false } }
  package var isClosed: Bool { if case .closed = state { true } else { false } }
  /// Whether replies are overdue.
  package var isSilent: Bool { missedChecks >= Self.silenceLimit }
  package var pendingReplies: Int { waiters.count }

  /// Sends one command. The connection must not be closed.
  ///
  /// - Parameter completion: Called once, in the order of the commands, and never within this call.
  ///   If it is nil, the replies go to ``onUnsolicited``.
  package func send(_ command: ByteBuffer, _ completion: ((Outcome) -> Void)?) {
    if let completion { waiters.append(Waiter(receive: completion)) }
    lastUse = manager.cachedNow
    if outbound.readableBytes == 0 {
      manager.eventLoop.assumeIsolated().execute { [self] in flush() }
    }
    outbound.writeImmutableBuffer(command)
  }

  /// Call it regularly. Checks are counted, not timed, so that a pause of the proxy is no failure.
  package func check() {
    if !isOpen || !waiters.isEmpty || onUnsolicited != nil { missedChecks += 1 }
  }

  /// Closes the connection and fails its commands.
  ///
  /// - Parameter failure: Nil if the server is not at fault.
  package func close(_ failure: UpstreamFailure? = nil) {
    guard !isClosed else { return }
    let wasOpen = isOpen
    let outcome: Outcome = wasOpen ? .lost : .unsent(failure ?? .unreachable("it was closed"))
    state = .closed
    outbound = ByteBuffer()
    onOpen = nil
    context.take()?.close(promise: nil)
    onClose.take()?(failure, wasOpen)
    while let waiter = waiters.popFirst() { waiter.receive(outcome) }
    onUnsolicited.take()?(outcome)
  }

  /// Closes the connection without telling ``onUnsolicited``.
  package func discard() {
    onUnsolicited = nil
    close()
  }

  /// Connects to the first of the addresses that accepts within `timeout`.
  package func open(
    _ addresses: ArraySlice<SocketAddress>, tls: Result<UpstreamTLS?, any Error>,
    timeout: TimeAmount, failure: String = "its name cannot be resolved"
  ) {
    guard !isClosed, let address = addresses.first else { return close(.unreachable(failure)) }
    if case .failure(let error) = tls { return close(.unreachable("\(error)")) }
    manager.dial(manager.eventLoop, address, timeout).assumeIsolated().whenComplete {
      [self] result in
      do {
        let channel = try result.get()
        guard !isClosed else { return channel.close(promise: nil) }
        if let tls = try tls.get() {
          try channel.pipeline.syncOperations.addHandler(
            NIOSSLClientHandler(context: tls.context, serverHostname: tls.serverName))
        }
        try channel.pipeline.syncOperations.addHandler(self)
      } catch {
        try? result.get().close(promise: nil)
        open(
          addresses.dropFirst(), tls: tls, timeout: timeout,
          failure: UpstreamFailure.describe(error))
      }
    }
  }

  /// Hands the channel over to another handler, in ``onOpen``. This connection ends without notice.
  func handOver(to handler: any ChannelHandler) throws {
    guard let context else { return }
    try context.pipeline.syncOperations.addHandler(handler)
    state = .closed
    onClose = nil
    self.context = nil
    context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
  }

  private func flush() {
    guard isOpen, outbound.readableBytes > 0 else { return }
    var bytes = exchange(&outbound, with: ByteBuffer())
    context?.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
    // The buffer's storage is reused unless the transport still holds it.
    guard outbound.readableBytes == 0, bytes.capacity <= 64 << 10 else { return }
    bytes.clear()
    outbound = bytes
  }

  private func advanceHandshake(after reply: ByteBuffer?) {
    guard case .opening(var handshake) = state else { return }
    switch reply.flatMap({ handshake?.receive($0.parsedReply) }) ?? handshake?.begin()
      ?? .ready(ServerInfo())
    {
    case .send(let command):
      state = .opening(handshake)
      context?.writeAndFlush(wrapOutboundOut(command.encoded), promise: nil)
    case .refused(let error): close(.refused(error))
    case .ready(let info):
      onOpen.take()?(info)
      guard !isClosed else { return }
      state = .open
      flush()
    }
  }

  // MARK: Channel events

  package func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    advanceHandshake(after: nil)
  }

  package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    missedChecks = 0
    manager.updateCachedNow()
    guard let replies = try? assembler.append(unwrapInboundIn(data)) else {
      return close(
        .unreachable(isOpen ? "it sent an invalid reply" : "the peer is not a Redis server"))
    }
    for reply in replies {
      guard isOpen else {
        advanceHandshake(after: reply)
        continue
      }
      let bytes = reply.readableBytesUInt8Span
      let isPush = bytes.starts(with: ">") && !bytes.starts(with: Self.confirmation)
      if !isPush, let waiter = waiters.popFirst() {
        waiter.receive(.reply(reply))
      } else {
        onUnsolicited?(.reply(reply))
      }
    }
  }

  package func channelInactive(context: ChannelHandlerContext) {
    close(.unreachable("the server closed the connection"))
    context.fireChannelInactive()
  }

  package func errorCaught(context: ChannelHandlerContext, error: any Error) {
    close(.unreachable(UpstreamFailure.describe(error)))
  }
}
