import NIOCore

extension WebSocketChannelHandler {
  func submit(_ message: OutgoingMessage) {
    guard case .open = phase else {
      return message.finish(.failure(reason ?? error(.ended, "the connection is closed")))
    }
    guard !message.isOver else { return }
    queue.append(.message(message))
    pump()
  }

  /// Forgets a message that nobody waits for, unless it is on its way.
  func withdraw(_ message: OutgoingMessage) {
    queue.removeAll { if case .message(let queued) = $0 { queued === message } else { false } }
  }

  /// Closes behind what is queued.
  func close(_ closure: WebSocketClosure) {
    guard case .open = phase, let context, closeTimer == nil else { return }
    queue.append(.close(closure))
    closeTimer = context.eventLoop.assumeIsolated().scheduleTask(
      in: TimeAmount(configuration.closeTimeout)
    ) {
      self.fail(self.error(.timedOut, "no answer to the close"))
    }
    pump()
    // Unread messages must not keep the other side's close from being seen.
    goOnReading()
  }

  /// Sends for as long as the socket takes it.
  func pump() {
    guard !isPumping, let context else { return }
    isPumping = true
    defer { isPumping = false }
    // A write may end in this handler again before it returns.
    while context.channel.isWritable {
      if current == nil { current = nextFrame() }
      guard let piece = current?.frame.next() else { break }
      let done = current.flatMap { $0.frame.isEmpty ? $0 : nil }
      if done != nil { current = nil }
      context.writeAndFlush(wrapOutboundOut(piece), promise: nil)
      done?.message?.finish(.success(()))
    }
    watchStall(context)
  }

  private func nextFrame() -> (OutgoingFrame, OutgoingMessage?)? {
    guard case .open = phase else { return nil }
    if let payload = pong {
      pong = nil
      return (OutgoingFrame(.pong, payload), nil)
    }
    if ownsPing {
      ownsPing = false
      return (OutgoingFrame(.ping, ByteBuffer()), nil)
    }
    while let next = queue.popFirst() {
      switch next {
      case .close(let closure):
        phase = .closing
        failQueued()
        return (OutgoingFrame(.close, closure.payload), nil)
      case .message(let message):
        if message.isOver { continue }
        switch message.message {
        case .text(let bytes): return (OutgoingFrame(.text, bytes), message)
        case .binary(let bytes): return (OutgoingFrame(.binary, bytes), message)
        }
      }
    }
    return nil
  }

  private func failQueued() {
    let error = error(.ended, "the connection was closed before this was sent")
    for case .message(let message) in queue { message.finish(.failure(error)) }
    queue.removeAll()
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable {
      stallTimer?.cancel()
      stallTimer = nil
      pump()
    } else {
      watchStall(context)
    }
    context.fireChannelWritabilityChanged()
  }

  private func watchStall(_ context: ChannelHandlerContext) {
    guard stallTimer == nil, !context.channel.isWritable else { return }
    if case .closed = phase { return }
    let limit = configuration.stallTimeout
    stallTimer = context.eventLoop.assumeIsolated().scheduleTask(in: TimeAmount(limit)) {
      self.fail(self.error(.timedOut, "nothing of what was sent was taken for \(limit)"))
    }
  }
}
