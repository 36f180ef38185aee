import HummingbirdCore
import Logging
import NIOCore

/// A Hummingbird child channel whose writes between two flushes become one write.
///
/// NIOSSL makes a TLS record of each write. Inside a `TLSChannel`, this sends the head and the body
/// of a response in one record, which both peers encrypt or decrypt in one step.
struct WriteCoalescingChannel<Base: ServerChildChannel>: ServerChildChannel {
  private let base: Base

  init(_ base: Base) { self.base = base }

  func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Base.Value> {
    do {
      try channel.pipeline.syncOperations.addHandler(WriteCoalescingHandler())
      return base.setup(channel: channel, logger: logger)
    } catch {
      return channel.eventLoop.makeFailedFuture(error)
    }
  }

  func handle(value: Base.Value, logger: Logger) async {
    await base.handle(value: value, logger: logger)
  }
}

/// Joins writes until a flush, a close, or a write with a promise.
final class WriteCoalescingHandler: ChannelOutboundHandler {
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private var pending: ByteBuffer?

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    pending.setOrWriteImmutableBuffer(unwrapOutboundIn(data))
    if let promise { writePending(context, promise: promise) }
  }

  func flush(context: ChannelHandlerContext) {
    writePending(context)
    context.flush()
  }

  func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
    writePending(context)
    context.close(mode: mode, promise: promise)
  }

  private func writePending(
    _ context: ChannelHandlerContext, promise: EventLoopPromise<Void>? = nil
  ) {
    guard let buffer = pending.take() else { return }
    context.write(wrapOutboundOut(buffer), promise: promise)
  }
}
