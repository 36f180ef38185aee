import NIOCore
import Redis

/// A connection for the proxy's own monitoring queries to a Redis server or a sentinel.
///
/// Commands may be sent before ``open(to:tls:worker:)``. The owner enforces the reply timeout by
/// calling ``tick()`` every 250 ms (``ServerMonitor/tickInterval``).
final class ControlConnection: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  /// Ticks without a reply before the connection is closed. They are counted, not timed, so that a
  /// pause of the proxy itself does not look like a failure of the peer.
  private static let missedTickLimit = 12
  private static let limits = RESPLimits(
    bulkLength: 64 << 10, lineLength: 64 << 10, depth: 8, elementsPerAggregate: 4096,
    elementsPerReply: 1 << 16, replyLength: 1 << 20)

  /// Receives the payload of each Pub/Sub message. The connection must use RESP3.
  var onMessage: ((String) -> Void)?

  private var onClose: ((String) -> Void)?
  private var context: ChannelHandlerContext?
  private var parser = RESPParser(limits: ControlConnection.limits)
  private var unsent = ByteBuffer()
  private var replyHandlers: [(RESPValue) -> Void] = []
  private var missedTicks = 0

  /// - Parameter onClose: Called once, with the reason. Pending replies are dropped.
  init(credentials: RedisCredentials?, onClose: @escaping (String) -> Void) {
    self.onClose = onClose
    guard let credentials else { return }
    send(credentials.authCommand) { [weak self] reply in
      // Only the code: the text of an error can repeat the password.
      if let code = reply.errorCode { self?.close("the login was refused (\(code))") }
    }
  }

  /// Connects and sends the commands that are queued.
  func open(to address: SocketAddress, tls: () throws -> UpstreamTLS?, worker: ProxyWorker) {
    worker.connector.openChannel(
      to: address, tls: tls, timeout: .seconds(5),
      makeHandler: { [self] _ in onClose == nil ? nil : self }, onFailure: { [self] in close($0) })
  }

  /// Sends a command. `SUBSCRIBE` must name one channel; its confirmation is the reply.
  func send(_ command: RESPCommand, _ handler: @escaping (RESPValue) -> Void) {
    guard onClose != nil else { return }
    replyHandlers.append(handler)
    command.write(into: &unsent)
    flush()
  }

  /// Closes the connection if a reply is overdue.
  func tick() {
    guard !replyHandlers.isEmpty else { return }
    missedTicks += 1
    if missedTicks >= Self.missedTickLimit { close("it does not respond") }
  }

  func close(_ reason: String) {
    guard let onClose else { return }
    let context = self.context
    self.onClose = nil
    self.context = nil
    onMessage = nil
    replyHandlers = []
    context?.close(promise: nil)
    onClose(reason)
  }

  private func flush() {
    guard let context, unsent.readableBytes > 0 else { return }
    let bytes = unsent
    unsent = ByteBuffer()
    context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
  }

  private func receive(_ value: RESPValue) {
    if case .push(let parts) = value, parts.first?.string != "subscribe" {
      if let payload = parts.last?.string { onMessage?(payload) }
      return
    }
    guard !replyHandlers.isEmpty else { return close("it sent a reply without a command") }
    missedTicks = 0
    let handler = replyHandlers.removeFirst()
    handler(value)
  }

  // MARK: Channel

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    flush()
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard onClose != nil else { return }
    parser.append(unwrapInboundIn(data))
    do throws(RESPError) {
      while onClose != nil, let value = try parser.next() { receive(value) }
    } catch {
      close("it sent an invalid or oversized reply")
    }
  }

  func channelInactive(context: ChannelHandlerContext) {
    close("it closed the connection")
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    close(UpstreamFailure.describe(error))
  }
}
