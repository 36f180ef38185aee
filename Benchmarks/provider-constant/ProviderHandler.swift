import NIOCore

/// Responds to a connection's requests in order.
final class ProviderHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private struct Stream {
    var sent = 0
    let start: NIODeadline
    var timer: Scheduled<Void>?
  }

  private let answers: Answers
  private var reader = RequestReader()
  private var stream: Stream?

  init(_ answers: Answers) { self.answers = answers }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    var bytes = unwrapInboundIn(data)
    reader.receive(&bytes)
    answer(context)
  }

  /// Responds to buffered requests. Those after a streaming request wait until the stream ends.
  private func answer(_ context: ChannelHandlerContext) {
    var isFlushNeeded = false
    do throws(RequestReader.Garbage) {
      while stream == nil, let request = try reader.next() {
        isFlushNeeded = true
        switch request {
        case .get: context.write(wrapOutboundOut(answers.models), promise: nil)
        case .completion: context.write(wrapOutboundOut(answers.completion), promise: nil)
        case .stream:
          context.write(wrapOutboundOut(answers.streamStart), promise: nil)
          stream = Stream(start: context.eventLoop.now)
          if answers.interval == nil { sendAsRead(context) } else { sendDue(context) }
        }
      }
    } catch {
      context.close(promise: nil)
    }
    if isFlushNeeded { context.flush() }
  }

  /// Without a rate, writes while the channel is writable.
  private func sendAsRead(_ context: ChannelHandlerContext) {
    while let sent = stream?.sent, context.channel.isWritable {
      let count = min(answers.tokens - sent, Answers.batchLength)
      if count > 0 { context.write(wrapOutboundOut(answers.chunks(count)), promise: nil) }
      stream?.sent += count
      if sent + count == answers.tokens {
        context.write(wrapOutboundOut(answers.streamEnd), promise: nil)
        stream = nil
      }
      context.flush()
    }
  }

  /// With a rate, writes the chunks that are due and schedules the next. A slow client catches up
  /// when it resumes reading.
  private func sendDue(_ context: ChannelHandlerContext) {
    guard let interval = answers.interval, let current = stream else { return }
    let elapsed = context.eventLoop.now - current.start
    let due = min(Int(elapsed.nanoseconds / interval.nanoseconds), answers.tokens)
    if context.channel.isWritable {
      let count = min(due - current.sent, Answers.batchLength)
      if count > 0 { context.write(wrapOutboundOut(answers.chunks(count)), promise: nil) }
      stream?.sent += count
      if current.sent + count == answers.tokens {
        context.writeAndFlush(wrapOutboundOut(answers.streamEnd), promise: nil)
        stream = nil
        return
      }
      context.flush()
    }
    let next = current.start + interval * (due + 1)
    stream?.timer = context.eventLoop.assumeIsolated().scheduleTask(deadline: next) {
      self.sendDue(context)
      if self.stream == nil { self.answer(context) }
    }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    guard context.channel.isWritable, answers.interval == nil, stream != nil else { return }
    sendAsRead(context)
    if stream == nil { answer(context) }
  }

  func channelInactive(context: ChannelHandlerContext) {
    stream?.timer?.cancel()
    stream = nil
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
