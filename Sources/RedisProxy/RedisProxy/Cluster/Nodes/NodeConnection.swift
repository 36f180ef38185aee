import NIOCore
import Redis

/// A pipelined connection to one node of a cluster. Commands may be sent while it connects.
///
/// Unlike ``UpstreamConnection`` it delivers whole replies, because they may have to be merged, or
/// their command sent elsewhere.
final class NodeConnection: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  enum Outcome {
    case reply(ByteBuffer)
    /// The connection could not be opened, so the command has not run.
    case unsent(UpstreamFailure)
    /// The connection has ended. The command may have run.
    case lost
  }

  private enum State {
    case opening(UpstreamHandshake)
    case open
    case closed
  }

  /// The number of calls of ``check()`` without a reply after which a node counts as silent.
  private static let silenceLimit = 2
  /// The number of such calls after which opening has failed.
  private static let openingLimit = 4

  let node: NodeAddress
  let key: UpstreamKey
  let retireAt: NIODeadline
  private(set) var lastUse: NIODeadline
  /// Receives everything for which no command waits, and the end of the connection.
  var onUnsolicited: ((Outcome) -> Void)?

  private unowned let worker: ProxyWorker
  private var state: State
  private var context: ChannelHandlerContext?
  private var outbound = ByteBuffer()
  private var waiters = CircularBuffer<(Outcome) -> Void>()
  private var assembler: ReplyAssembler
  private var missedChecks = 0

  init(to address: RedisAddress, key: UpstreamKey, worker: ProxyWorker) {
    node = NodeAddress(host: address.host, port: address.port)
    self.key = key
    self.worker = worker
    retireAt = worker.connector.retirementTime()
    lastUse = worker.now
    state = .opening(worker.connector.handshake(for: key, at: address))
    assembler = ReplyAssembler(limit: min(worker.options.maximumReplyBuffer, 1 << 30))
    if key.role == .reader { send(RESPCommand("READONLY").encoded) { _ in } }
    // Later, so that no failure is reported before the first command has been queued.
    worker.eventLoop.assumeIsolated().execute { [self] in
      worker.resolver.addresses(of: address) { [self] in dial($0[...], address) }
    }
  }

  var isOpen: Bool { if case .open = state { true } else { false } }
  var isClosed: Bool { if case .closed = state { true } else { false } }
  /// Whether replies are overdue.
  var isSilent: Bool { missedChecks >= Self.silenceLimit }
  var pendingReplies: Int { waiters.count }

  /// Sends one command. The connection must not be closed.
  ///
  /// - Parameter completion: Called once, in the order of the commands, and never within this call.
  ///   If it is nil, the replies go to ``onUnsolicited``.
  func send(_ command: ByteBuffer, _ completion: ((Outcome) -> Void)?) {
    if let completion { waiters.append(completion) }
    lastUse = worker.cachedNow
    if outbound.readableBytes == 0 {
      worker.eventLoop.assumeIsolated().execute { [self] in flush() }
    }
    outbound.writeImmutableBuffer(command)
  }

  /// Call it once a second. Checks are counted, so that a pause of the proxy is no failure.
  func check() {
    guard !isOpen || !waiters.isEmpty || onUnsolicited != nil else { return }
    missedChecks += 1
    if !isOpen, missedChecks >= Self.openingLimit { close(.unreachable("it does not respond")) }
  }

  /// Closes the connection and fails its commands.
  ///
  /// - Parameter failure: Nil if the node is not at fault.
  func close(_ failure: UpstreamFailure? = nil) {
    guard !isClosed else { return }
    let outcome: Outcome = isOpen ? .lost : .unsent(failure ?? .unreachable("it was closed"))
    worker.cluster?.nodes.remove(self, failedToOpen: isOpen ? nil : failure)
    state = .closed
    outbound = ByteBuffer()
    context.take()?.close(promise: nil)
    while let waiter = waiters.popFirst() { waiter(outcome) }
    onUnsolicited.take()?(outcome)
  }

  private func dial(
    _ addresses: ArraySlice<SocketAddress>, _ name: RedisAddress,
    failure: String = "its name cannot be resolved"
  ) {
    guard !isClosed, let address = addresses.first else { return close(.unreachable(failure)) }
    worker.connector.openChannel(
      to: address, tls: { try worker.connector.tls(for: name) }, timeout: .seconds(2),
      makeHandler: { [self] _ in isClosed ? nil : self },
      onFailure: { [self] in dial(addresses.dropFirst(), name, failure: $0) })
  }

  private func flush() {
    guard isOpen, outbound.readableBytes > 0 else { return }
    let bytes = exchange(&outbound, with: ByteBuffer())
    context?.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
  }

  private func advanceHandshake(after reply: ByteBuffer?) {
    guard case .opening(var handshake) = state else { return }
    switch reply.map({ handshake.receive($0.parsedReply) }) ?? handshake.begin() {
    case .send(let command):
      state = .opening(handshake)
      context?.writeAndFlush(wrapOutboundOut(command.encoded), promise: nil)
    case .refused(let error): close(.refused(error))
    case .ready(let info) where key.role == .reader && info.status?.link ?? .up != .up:
      close(.unreachable("the replica has no link to its primary"))
    case .ready:
      state = .open
      worker.metrics.connects += 1
      flush()
    }
  }

  // MARK: Channel events

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    advanceHandshake(after: nil)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    missedChecks = 0
    worker.updateCachedNow()
    guard let replies = try? assembler.append(unwrapInboundIn(data)) else {
      return close(.unreachable("it sent an invalid reply"))
    }
    for reply in replies {
      guard isOpen else {
        advanceHandshake(after: reply)
        continue
      }
      let isPush = reply.getInteger(at: reply.readerIndex) == UInt8(ascii: ">")
      let receiver = isPush ? onUnsolicited : waiters.popFirst() ?? onUnsolicited
      receiver?(.reply(reply))
    }
  }

  func channelInactive(context: ChannelHandlerContext) {
    close(.unreachable("it closed the connection"))
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    close(.unreachable(UpstreamFailure.describe(error)))
  }
}
