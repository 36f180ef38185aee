import NIOCore

/// Checks a server's frame headers before SwiftNIO's decoder buffers the payloads.
///
/// The decoder leaves reserved bits, opcodes and masking to the application, and limits single
/// frames only. After the first violation, this handler fires an error and drops all input.
final class WebSocketFrameValidator: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private var scanner: WebSocketFrameScanner
  /// An incomplete frame header.
  private var unread = ByteBuffer()
  private var hasFailed = false

  init(maximumMessageBytes: Int) {
    scanner = WebSocketFrameScanner(sentBy: .server, maximumMessageBytes: maximumMessageBytes)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard !hasFailed else { return }
    let bytes = unwrapInboundIn(data)
    if unread.readableBytes == 0 { unread = bytes } else { unread.writeImmutableBuffer(bytes) }
    var input = unread
    var validBytes = 0
    var violation: WebSocketProtocolError?
    do throws(WebSocketProtocolError) {
      while let chunk = try scanner.next(&unread) { validBytes += chunk.bytes.readableBytes }
    } catch {
      (violation, hasFailed) = (error, true)
    }
    if unread.readableBytes == 0 { unread = ByteBuffer() }
    if let valid = input.readSlice(length: validBytes) {
      context.fireChannelRead(wrapInboundOut(valid))
    }
    if let violation { context.fireErrorCaught(violation) }
  }
}
