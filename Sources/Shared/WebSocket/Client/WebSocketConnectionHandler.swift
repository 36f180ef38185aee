import NIOCore
import NIOWebSocket

/// Runs an open WebSocket client connection: backpressure, keep-alive and the closing handshake.
///
/// SwiftNIO's decoder in front of it yields the incoming frames.
final class WebSocketConnectionHandler: ChannelInboundHandler {
  typealias InboundIn = WebSocketFrame
  typealias OutboundOut = ByteBuffer

  private enum State {
    case open
    /// The close frame has been sent. Messages that arrive before the peer's are dropped.
    case closing
    case closed
  }

  private enum Outgoing {
    case message(WebSocketMessage, EventLoopPromise<Void>)
    case close(WebSocketCloseStatus)

    var promise: EventLoopPromise<Void>? {
      if case .message(_, let promise) = self { promise } else { nil }
    }
  }

  private let url: WebSocketURL
  private let configuration: WebSocketConfiguration
  private let inbox: WebSocketInbox
  private var state = State.open
  private var context: ChannelHandlerContext?
  /// Why this side is closing the channel.
  private var failure: WebSocketError?

  private var assembler = MessageAssembler()
  private var isReading = true
  private var lastRead = NIODeadline.now()
  private var isAwaitingPong = false

  private var queue = CircularBuffer<Outgoing>()
  /// The frame that is partly written.
  private var current: OutgoingFrame?
  /// The payload of the latest ping. Earlier ones need no pong (RFC 6455, section 5.5.3).
  private var pendingPong: ByteBuffer?
  private var needsPing = false
  private var isWriting = false

  private var stallTimer: Scheduled<Void>?
  private var keepAliveTimer: Scheduled<Void>?
  private var closeTimer: Scheduled<Void>?

  init(url: WebSocketURL, configuration: WebSocketConfiguration, inbox: WebSocketInbox) {
    self.url = url
    self.configuration = configuration
    self.inbox = inbox
  }

  /// The frame decoder followed by this handler, in pipeline order.
  func makePipeline() -> [any ChannelHandler] {
    let limit = min(configuration.maximumMessageBytes, Int(UInt32.max))
    return [
      WebSocketFrameValidator(maximumMessageBytes: limit),
      ByteToMessageHandler(WebSocketFrameDecoder(maxFrameSize: max(limit, 125))),
      self,
    ]
  }

  // MARK: Lifecycle

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    scheduleKeepAlive()
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    channelInactive(context: context)
    self.context = nil
  }

  func channelInactive(context: ChannelHandlerContext) {
    finish(failure ?? makeError(.lost, "the connection ended without a close frame"))
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if let violation = error as? WebSocketProtocolError { return reject(violation) }
    failure = failure ?? WebSocketError(error, kind: .lost, url: url)
    context.close(promise: nil)
  }

  /// Closes the channel without a close frame.
  func abort(_ kind: WebSocketError.Kind, _ message: String) {
    failure = failure ?? makeError(kind, message)
    context?.close(promise: nil)
  }

  /// Completes all pending sends and receives. Only the first call has an effect.
  private func finish(_ error: WebSocketError, closeStatus: WebSocketCloseStatus? = nil) {
    guard state != .closed else { return }
    // A close that this side started counts as clean, even if the peer never confirms it.
    let isClean = state == .closing || closeStatus?.isNormal == true
    state = .closed
    for timer in [stallTimer, keepAliveTimer, closeTimer] { timer?.cancel() }
    inbox.end(isClean ? .success(()) : .failure(error), closeStatus: closeStatus)
    current?.promise?.fail(error)
    while let next = queue.popFirst() { next.promise?.fail(error) }
  }

  private func makeError(_ kind: WebSocketError.Kind, _ message: String) -> WebSocketError {
    WebSocketError(kind, address: url.description, message)
  }

  // MARK: Receiving

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let frame = unwrapInboundIn(data)
    guard state != .closed else { return }
    do throws(WebSocketProtocolError) {
      switch frame.opcode {
      case .text, .binary, .continuation:
        if let message = try assembler.append(frame), state == .open { inbox.put(message) }
      case .ping: pendingPong = frame.data
      case .connectionClose: receiveClose(try WebSocketCloseStatus(payload: frame.data))
      default: break
      }
    } catch {
      reject(error)
    }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    (lastRead, isAwaitingPong) = (context.eventLoop.now, false)
    if pendingPong != nil { writePending() }
    isReading = state != .open || inbox.wantsMore()
    if isReading { context.read() }
  }

  /// Reads again after the inbox was full.
  func resumeReading() {
    guard !isReading, let context else { return }
    (isReading, lastRead) = (true, context.eventLoop.now)
    context.read()
  }

  private func receiveClose(_ closeStatus: WebSocketCloseStatus) {
    guard state == .open else {
      finish(makeError(.ended, "closed"), closeStatus: closeStatus)
      context?.close(promise: nil)
      return
    }
    let kind: WebSocketError.Kind =
      closeStatus.isNormal ? .ended : .closed(code: closeStatus.code ?? 1005)
    finish(
      makeError(kind, "the peer closed the connection: \(closeStatus)"), closeStatus: closeStatus)
    disconnect(sending: WebSocketCloseStatus(code: closeStatus.code))
  }

  private func reject(_ violation: WebSocketProtocolError) {
    guard state == .open else {
      if state == .closing { context?.close(promise: nil) }
      return
    }
    finish(makeError(violation.closeCode == 1009 ? .tooLarge : .malformed, violation.description))
    disconnect(
      sending: WebSocketCloseStatus(code: violation.closeCode, reason: violation.description))
  }

  /// Closes the channel, after a close frame unless the peer has stalled or a frame is incomplete.
  private func disconnect(sending closeStatus: WebSocketCloseStatus) {
    guard let context else { return }
    let channel = context.channel
    guard current == nil, channel.isWritable else { return channel.close(promise: nil) }
    let timer = context.eventLoop.scheduleTask(in: TimeAmount(configuration.closeTimeout)) {
      channel.close(promise: nil)
    }
    var frame = OutgoingFrame(.close, closeStatus.payload)
    context.writeAndFlush(wrapOutboundOut(frame.nextChunk())).whenComplete { _ in
      timer.cancel()
      channel.close(promise: nil)
    }
  }

  // MARK: Sending

  /// Queues a message. The promise succeeds when its last chunk is handed to the channel.
  func send(_ message: WebSocketMessage, promise: EventLoopPromise<Void>) {
    guard state == .open else {
      return promise.fail(failure ?? makeError(.ended, "the connection is closed"))
    }
    queue.append(.message(message, promise))
    writePending()
  }

  /// Fails a send, and drops its message unless writing has already started.
  func cancelSend(_ promise: EventLoopPromise<Void>, _ kind: WebSocketError.Kind, _ text: String) {
    queue.removeAll { $0.promise?.futureResult === promise.futureResult }
    promise.fail(makeError(kind, text))
  }

  /// Starts the closing handshake after the queued messages.
  func close(_ closeStatus: WebSocketCloseStatus) {
    guard state == .open, closeTimer == nil else { return }
    queue.append(.close(closeStatus))
    closeTimer = schedule(in: TimeAmount(configuration.closeTimeout)) {
      self.abort(.timedOut, "the peer did not confirm the close")
    }
    writePending()
    // A full inbox must not hide the peer's close frame.
    resumeReading()
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { stallTimer.take()?.cancel() }
    writePending()
  }

  /// Writes frames for as long as the channel is writable.
  private func writePending() {
    // A write can re-enter this handler through a change of writability.
    guard !isWriting, let context else { return }
    isWriting = true
    defer { isWriting = false }
    while state != .closed, context.channel.isWritable {
      guard var frame = current.take() ?? nextFrame() else { return }
      let chunk = frame.nextChunk()
      if !frame.isComplete { current = frame }
      context.writeAndFlush(wrapOutboundOut(chunk), promise: nil)
      if frame.isComplete { frame.promise?.succeed() }
    }
    guard stallTimer == nil, state != .closed else { return }
    let timeout = configuration.stallTimeout
    stallTimer = schedule(in: TimeAmount(timeout)) {
      self.abort(.timedOut, "the peer read nothing for \(timeout)")
    }
  }

  private func nextFrame() -> OutgoingFrame? {
    guard state == .open else { return nil }
    if let payload = pendingPong.take() { return OutgoingFrame(.pong, payload) }
    if needsPing {
      needsPing = false
      return OutgoingFrame(.ping, ByteBuffer())
    }
    switch queue.popFirst() {
    case nil: return nil
    case .message(.text(let bytes), let promise):
      return OutgoingFrame(.text, bytes, promise: promise)
    case .message(.binary(let bytes), let promise):
      return OutgoingFrame(.binary, bytes, promise: promise)
    case .close(let closeStatus):
      state = .closing
      let error = makeError(.ended, "the connection was closed before the message was sent")
      while let next = queue.popFirst() { next.promise?.fail(error) }
      return OutgoingFrame(.close, closeStatus.payload)
    }
  }

  // MARK: Timers

  private func schedule(in delay: TimeAmount, _ body: @escaping () -> Void) -> Scheduled<Void>? {
    context?.eventLoop.assumeIsolated().scheduleTask(in: delay, body)
  }

  private func scheduleKeepAlive() {
    guard state == .open, let interval = configuration.keepAliveInterval, let context else {
      return
    }
    let delay = lastRead + TimeAmount(interval) - context.eventLoop.now
    keepAliveTimer = schedule(in: max(delay, .milliseconds(10))) { self.checkLiveness(interval) }
  }

  private func checkLiveness(_ interval: Duration) {
    guard state == .open, let now = context?.eventLoop.now else { return }
    if !isReading {
      // A pong would not be seen while reading is paused.
      (lastRead, isAwaitingPong) = (now, false)
    } else if lastRead + TimeAmount(interval) <= now {
      if isAwaitingPong { return abort(.timedOut, "no response to a ping within \(interval)") }
      (isAwaitingPong, lastRead, needsPing) = (true, now, true)
      writePending()
    }
    scheduleKeepAlive()
  }
}
