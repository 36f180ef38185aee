import NIOCore

/// Acknowledges the server's HTTP/2 PING frames before SwiftNIO's HTTP/2 handler counts them.
///
/// etcd's gRPC library sends hundreds of PINGs per second to measure a busy connection. SwiftNIO
/// treats more than 200 in 30 seconds as an attack and closes the connection, and the gRPC
/// transport has no setting for that limit. All other frames pass through unchanged. Each
/// acknowledgement is as large as its PING, and the peer is a server that the operator configured.
///
/// See RFC 9113, sections 4.1 and 6.7.
final class PingResponder: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private static let headerBytes = 9
  private static let pingBytes = 8
  private static let pingType: UInt8 = 6
  private static let acknowledgement: UInt8 = 1

  /// The number of payload bytes of the current frame that are still to be forwarded.
  private var remainingPayload = 0
  /// The buffered start of an incomplete frame header or PING.
  private var partialFrame: ByteBuffer?
  private var needsFlush = false

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    var input = unwrapInboundIn(data)
    if var partialFrame = partialFrame.take() {
      partialFrame.writeBuffer(&input)
      input = partialFrame
    }
    var start = input.readerIndex
    var index = start
    let end = input.writerIndex
    func forward() {
      if index > start, let slice = input.getSlice(at: start, length: index - start) {
        context.fireChannelRead(wrapInboundOut(slice))
      }
    }
    while index < end {
      if remainingPayload > 0 {
        let count = min(remainingPayload, end - index)
        remainingPayload -= count
        index += count
        continue
      }
      guard end - index >= Self.headerBytes, let header = header(in: input, at: index) else {
        break
      }
      guard header.isPing else {
        index += Self.headerBytes
        remainingPayload = header.length
        continue
      }
      guard end - index >= Self.headerBytes + Self.pingBytes,
        let opaque = input.getSlice(at: index + Self.headerBytes, length: Self.pingBytes)
      else { break }
      forward()
      acknowledge(opaque, context)
      index += Self.headerBytes + Self.pingBytes
      start = index
    }
    forward()
    if index < end { partialFrame = input.getSlice(at: index, length: end - index) }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    if needsFlush {
      needsFlush = false
      context.flush()
    }
    context.fireChannelReadComplete()
  }

  private func header(in input: ByteBuffer, at index: Int) -> (length: Int, isPing: Bool)? {
    guard let high = input.getInteger(at: index, as: UInt8.self),
      let low = input.getInteger(at: index + 1, as: UInt16.self),
      let type = input.getInteger(at: index + 3, as: UInt8.self),
      let flags = input.getInteger(at: index + 4, as: UInt8.self)
    else { return nil }
    let length = Int(high) << 16 | Int(low)
    let isPing =
      type == Self.pingType && flags & Self.acknowledgement == 0 && length == Self.pingBytes
    return (length, isPing)
  }

  private func acknowledge(_ opaque: ByteBuffer, _ context: ChannelHandlerContext) {
    var frame = context.channel.allocator.buffer(capacity: Self.headerBytes + Self.pingBytes)
    frame.writeBytes([0, 0, UInt8(Self.pingBytes), Self.pingType, Self.acknowledgement])
    frame.writeInteger(0 as UInt32)
    frame.writeImmutableBuffer(opaque)
    context.write(wrapOutboundOut(frame), promise: nil)
    needsFlush = true
  }
}
