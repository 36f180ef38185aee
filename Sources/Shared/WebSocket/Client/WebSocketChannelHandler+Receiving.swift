import NIOCore

extension WebSocketChannelHandler {
  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    var part = unwrapInboundIn(data)
    lastRead = context.eventLoop.now
    awaitsPong = false
    if received.readableBytes == 0 { received = part } else { received.writeBuffer(&part) }
    switch phase {
    case .opening(let handshake): receiveHandshake(handshake)
    case .open, .closing: receiveFrames()
    case .closed: received.clear()
    }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    switch phase {
    case .opening: break
    case .open: wantsRead = inbox.wantsMore()
    case .closing, .closed: wantsRead = true
    }
    // While the handshake lasts the channel reads by itself.
    if wantsRead { context.read() }
    context.fireChannelReadComplete()
  }

  /// The inbox has room again.
  func goOnReading() {
    guard !wantsRead else { return }
    wantsRead = true
    context.map { lastRead = $0.eventLoop.now }
    context?.read()
  }

  func receiveFrames() {
    do throws(WebSocketFault) {
      while let output = try assembler.next(&received) {
        switch (output, phase) {
        case (.close(let closure), _): return receiveClose(closure)
        case (.message(let message), .open): inbox.put(message)
        case (.ping(let payload), .open): pong = payload
        default: break
        }
      }
      if pong != nil { pump() }
    } catch {
      receiveFault(error)
    }
  }

  private func receiveFault(_ fault: WebSocketFault) {
    guard case .open = phase else {
      context?.close(promise: nil)
      return
    }
    let kind: WebSocketError.Kind = fault.closeCode == 1009 ? .tooLarge : .malformed
    let closure = WebSocketClosure(code: fault.closeCode, reason: fault.description)
    leave(saying: closure, error(kind, fault.description), closure: nil)
  }

  private func receiveClose(_ closure: WebSocketClosure) {
    if case .closing = phase {
      // Both have said it.
      end(error(.ended, "closed"), closure: closure)
      context?.close(promise: nil)
      return
    }
    let error =
      closure.isOrderly
      ? error(.ended, "the other side has closed: \(closure)")
      : error(.closed(code: closure.code ?? 1005), "the other side has closed: \(closure)")
    leave(saying: WebSocketClosure(code: closure.code), error, closure: closure)
  }

  /// Ends with a last frame, unless another one is in the way: then without.
  private func leave(
    saying closure: WebSocketClosure, _ error: WebSocketError, closure received: WebSocketClosure?
  ) {
    guard let context else { return end(error, closure: received) }
    let isBetweenFrames = current == nil
    end(error, closure: received)
    guard isBetweenFrames, context.channel.isWritable else {
      context.close(promise: nil)
      return
    }
    var frame = OutgoingFrame(.close, closure.payload)
    let written = context.eventLoop.makePromise(of: Void.self)
    context.writeAndFlush(wrapOutboundOut(frame.next()), promise: written)
    let channel = context.channel
    // The other side may take nothing any more.
    let timer = context.eventLoop.scheduleTask(in: TimeAmount(configuration.closeTimeout)) {
      channel.close(promise: nil)
    }
    written.futureResult.whenComplete { _ in
      timer.cancel()
      channel.close(promise: nil)
    }
  }

  // MARK: Signs of life

  func keepAlive() {
    guard let interval = configuration.keepAliveInterval, let context else { return }
    let interval_ = TimeAmount(interval)
    let next = max(lastRead + interval_, context.eventLoop.now + .milliseconds(10))
    keepAliveTimer = context.eventLoop.assumeIsolated().scheduleTask(deadline: next) {
      self.checkSilence(interval_)
    }
  }

  private func checkSilence(_ interval: TimeAmount) {
    guard case .open = phase, let context else { return }
    let now = context.eventLoop.now
    if !wantsRead {
      // It cannot be heard.
      (lastRead, awaitsPong) = (now, false)
    } else if lastRead + interval <= now {
      if awaitsPong {
        return fail(
          error(.timedOut, "no sign of life, though it was asked for, for \(Duration(interval))"))
      }
      (awaitsPong, lastRead, ownsPing) = (true, now, true)
      pump()
    }
    keepAlive()
  }
}
