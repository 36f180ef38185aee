import NIOCore
import NIOWebSocket

/// Runs an open connection on its event loop: backpressure, keep-alive and the closing handshake.
///
/// SwiftNIO's handlers in front of it encode, mask, decode and aggregate the frames.
final class WebSocketConnectionHandler: ChannelInboundHandler {
  typealias InboundIn = WebSocketFrame
  typealias OutboundOut = WebSocketFrame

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

  /// The most frames in one message. Bounds the aggregator's memory when fragments are tiny.
  private static let maximumFragments = 1 << 14

  private let url: WebSocketURL
  private let configuration: WebSocketConfiguration
  private let inbox: WebSocketInbox
  private var state = State.open
  private var context: ChannelHandlerContext?
  /// Why this side is closing the channel.
  private var failure: WebSocketError?

  private var isReading = true
  private var lastRead = NIODeadline.now()
  private var isAwaitingPong = false

  private var queue = CircularBuffer<Outgoing>()
  /// The promise of the last message written, until the channel is writable again.
  private var inFlight: EventLoopPromise<Void>?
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

  /// The frame codec followed by this handler, in pipeline order.
  func makePipeline() -> [any ChannelHandler] {
    let limit = min(configuration.maximumMessageBytes, Int(UInt32.max))
    return [
      WebSocketFrameEncoder(), WebSocketFrameValidator(maximumMessageBytes: limit),
      ByteToMessageHandler(WebSocketFrameDecoder(maxFrameSize: max(limit, 125))),
      NIOWebSocketFrameAggregator(
        minNonFinalFragmentSize: 0, maxAccumulatedFrameCount: Self.maximumFragments,
        maxAccumulatedFrameSize: limit),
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
    switch error {
    case let violation as WebSocketProtocolError: reject(violation)
    case is NIOWebSocketFrameAggregator.Error:
      reject(
        WebSocketProtocolError(closeCode: 1009, description: "a message has too many fragments"))
    default:
      failure = failure ?? WebSocketError(error, kind: .lost, url: url)
      context.close(promise: nil)
    }
  }

  /// Closes the channel without a close frame.
  func abort(_ kind: WebSocketError.Kind, _ message: String) {
    failure = failure ?? makeError(kind, message)
    context?.close(promise: nil)
  }

  /// Completes all pending sends and receives. Only the first call has an effect.
  private func finish(_ error: WebSocketError, closure: WebSocketCloseStatus? = nil) {
    guard state != .closed else { return }
    // A close that this side started counts as clean, even if the peer never confirms it.
    let isClean = state == .closing || closure?.isNormal == true
    state = .closed
    for timer in [stallTimer, keepAliveTimer, closeTimer] { timer?.cancel() }
    inbox.end(isClean ? .success(()) : .failure(error), closure: closure)
    inFlight.take()?.fail(error)
    while let next = queue.popFirst() { next.promise?.fail(error) }
  }

  private func makeError(_ kind: WebSocketError.Kind, _ message: String) -> WebSocketError {
    WebSocketError(kind, address: url.description, message)
  }

  // MARK: Receiving

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let frame = unwrapInboundIn(data)
    switch (state, frame.opcode) {
    case (.open, .text) where !frame.data.isValidUTF8: reject(.invalidText)
    case (.open, .text): inbox.put(.text(frame.data))
    case (.open, .binary): inbox.put(.binary(frame.data))
    case (.open, .ping): pendingPong = frame.data
    case (.open, .connectionClose), (.closing, .connectionClose):
      do throws(WebSocketProtocolError) {
        receiveClose(try WebSocketCloseStatus(payload: frame.data))
      } catch {
        reject(error)
      }
    default: break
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

  private func receiveClose(_ closure: WebSocketCloseStatus) {
    guard state == .open else {
      finish(makeError(.ended, "closed"), closure: closure)
      context?.close(promise: nil)
      return
    }
    let kind: WebSocketError.Kind = closure.isNormal ? .ended : .closed(code: closure.code ?? 1005)
    finish(makeError(kind, "the peer closed the connection: \(closure)"), closure: closure)
    disconnect(sending: WebSocketCloseStatus(code: closure.code))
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

  /// Closes the channel, after a last close frame if the peer is still reading.
  private func disconnect(sending closure: WebSocketCloseStatus) {
    guard let context else { return }
    let channel = context.channel
    guard channel.isWritable else { return channel.close(promise: nil) }
    let timer = context.eventLoop.scheduleTask(in: TimeAmount(configuration.closeTimeout)) {
      channel.close(promise: nil)
    }
    context.writeAndFlush(frame(.connectionClose, closure.payload)).whenComplete { _ in
      timer.cancel()
      channel.close(promise: nil)
    }
  }

  // MARK: Sending

  /// Queues a message. The promise succeeds when it is written and the channel has room for more.
  func send(_ message: WebSocketMessage, promise: EventLoopPromise<Void>) {
    guard state == .open else {
      return promise.fail(failure ?? makeError(.ended, "the connection is closed"))
    }
    queue.append(.message(message, promise))
    writePending()
  }

  /// Fails a send, and drops its message unless that has been written already.
  func cancelSend(_ promise: EventLoopPromise<Void>, _ kind: WebSocketError.Kind, _ text: String) {
    queue.removeAll { $0.promise?.futureResult === promise.futureResult }
    promise.fail(makeError(kind, text))
  }

  /// Starts the closing handshake after the queued messages.
  func close(_ closure: WebSocketCloseStatus) {
    guard state == .open, closeTimer == nil else { return }
    queue.append(.close(closure))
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
    while context.channel.isWritable {
      inFlight.take()?.succeed()
      guard let next = nextFrame() else { return }
      context.writeAndFlush(next, promise: nil)
    }
    if stallTimer == nil, state != .closed { scheduleStallCheck() }
  }

  private func nextFrame() -> NIOAny? {
    guard state == .open else { return nil }
    if let payload = pendingPong.take() { return frame(.pong, payload) }
    if needsPing {
      needsPing = false
      return frame(.ping, ByteBuffer())
    }
    switch queue.popFirst() {
    case nil: return nil
    case .message(let message, let promise):
      inFlight = promise
      if case .text = message { return frame(.text, message.bytes) }
      return frame(.binary, message.bytes)
    case .close(let closure):
      state = .closing
      let error = makeError(.ended, "the connection was closed before the message was sent")
      while let next = queue.popFirst() { next.promise?.fail(error) }
      return frame(.connectionClose, closure.payload)
    }
  }

  private func frame(_ opcode: NIOWebSocket.WebSocketOpcode, _ payload: ByteBuffer) -> NIOAny {
    wrapOutboundOut(WebSocketFrame(fin: true, opcode: opcode, maskKey: .random(), data: payload))
  }

  // MARK: Timers

  private func schedule(in delay: TimeAmount, _ body: @escaping () -> Void) -> Scheduled<Void>? {
    context?.eventLoop.assumeIsolated().scheduleTask(in: delay, body)
  }

  private var bufferedBytes: Int? {
    try? context?.channel.syncOptions?.getOption(.bufferedWritableBytes)
  }

  /// Aborts the connection if the peer reads nothing for a whole stall timeout.
  private func scheduleStallCheck() {
    let (before, timeout) = (bufferedBytes, configuration.stallTimeout)
    stallTimer = schedule(in: TimeAmount(timeout)) {
      guard self.bufferedBytes == before else { return self.scheduleStallCheck() }
      self.abort(.timedOut, "the peer read nothing for \(timeout)")
    }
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

extension ByteBuffer {
  fileprivate var isValidUTF8: Bool {
    withUnsafeReadableBytes { bytes in
      let codeUnits = bytes.bindMemory(to: UInt8.self)
      do {
        _ = try UTF8Span(validating: codeUnits.span)
        return true
      } catch {
        return false
      }
    }
  }
}
