import NIOCore
import NIOHTTP1

/// Counts the bytes of a request's head: the parser bounds fields, but not the request line. Used
/// on the event loop of its connection only.
final class HTTPHeadMeter {
  private let limit: Int
  private var bytes = 0

  /// Whether the next bytes belong to a head.
  private(set) var isMeasuring = true
  /// When the first byte of the head came that is not whole yet.
  private(set) var start: NIODeadline?
  /// Whether nobody looks at what comes any more.
  private(set) var isStopped = false

  /// - Parameter limit: with what a read may bring behind the head.
  init(limit: Int) { self.limit = limit }

  /// A request is whole: what comes next is a head.
  func expectHead() {
    isMeasuring = true
    bytes = 0
    start = nil
  }

  func endHead() {
    isMeasuring = false
    start = nil
  }

  /// Drops whatever comes from now on: a parser that has failed takes no more.
  func stop() {
    isStopped = true
    start = nil
  }

  /// False if this is too much for a head.
  func add(_ count: Int) -> Bool {
    guard isMeasuring else { return true }
    if start == nil { start = .now() }
    bytes += count
    return bytes <= limit
  }
}

/// Feeds a meter with what goes to the parser.
final class HTTPHeadMeterHandler: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private let meter: HTTPHeadMeter
  private let uppercasesMethods: Bool
  private var isInMethod = false

  init(_ meter: HTTPHeadMeter, uppercasesMethods: Bool) {
    self.meter = meter
    self.uppercasesMethods = uppercasesMethods
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard uppercasesMethods else { return forward(data, context) }
    var bytes = unwrapInboundIn(data)
    // Heads are passed on line by line, so that the parser reports where the next one starts.
    while meter.isMeasuring, !meter.isStopped, bytes.readableBytes > 0 {
      let end = bytes.readableBytesView.firstIndex(of: UInt8(ascii: "\n")) ?? bytes.writerIndex - 1
      if meter.start == nil { isInMethod = true }
      uppercaseMethod(in: &bytes, through: end)
      guard let line = bytes.readSlice(length: end + 1 - bytes.readerIndex) else { break }
      forward(wrapInboundOut(line), context)
    }
    if bytes.readableBytes > 0 { forward(wrapInboundOut(bytes), context) }
  }

  private func uppercaseMethod(in bytes: inout ByteBuffer, through end: Int) {
    for index in bytes.readerIndex...end {
      guard isInMethod, let byte: UInt8 = bytes.getInteger(at: index) else { return }
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"): bytes.setInteger(byte - 0x20, at: index)
      case UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "\r"), UInt8(ascii: "\n"): break
      default: isInMethod = false
      }
    }
  }

  private func forward(_ data: NIOAny, _ context: ChannelHandlerContext) {
    if meter.isStopped { return }
    if meter.add(unwrapInboundIn(data).readableBytes) {
      context.fireChannelRead(data)
    } else {
      meter.stop()
      context.fireErrorCaught(HTTPParserError.headerOverflow)
    }
  }
}
