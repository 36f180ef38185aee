import NIOCore
import NIOHTTP1

/// Limits the size of a request head, because NIO's parser limits headers but not the request line.
/// It also records when the head began, for its timeout. Use it only on the connection's event
/// loop.
final class HTTPHeadMeter {
  private let limit: Int
  private var bytes = 0

  /// Whether the next bytes belong to a head.
  private(set) var isMeasuring = true
  /// When the first byte of an incomplete head arrived.
  private(set) var start: NIODeadline?
  /// Whether further input is discarded.
  private(set) var isStopped = false

  /// - Parameter limit: The head limit plus one socket read, which may include bytes after the
  ///   head.
  init(limit: Int) { self.limit = limit }

  /// Call this at the end of a request.
  func expectHead() {
    isMeasuring = true
    bytes = 0
    start = nil
  }

  func endHead() {
    isMeasuring = false
    start = nil
  }

  /// Discards all further input. A parser that has failed must not receive any.
  func stop() {
    isStopped = true
    start = nil
  }

  /// Counts received bytes. Returns `false` if the head exceeds the limit.
  func add(_ count: Int) -> Bool {
    guard isMeasuring else { return true }
    if start == nil { start = .now() }
    bytes += count
    return bytes <= limit
  }
}

/// Counts the bytes on their way to the parser, and optionally uppercases the method.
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
    var bytes = unwrapInboundIn(data)
    while meter.isMeasuring, !meter.isStopped, bytes.readableBytes > 0 {
      // TLS joins several socket reads. The body that follows a head in them must not count.
      var end = min(bytes.writerIndex, bytes.readerIndex + HTTPServerLimits.readBytes) - 1
      if uppercasesMethods {
        // Heads are passed on line by line, so that the parser reports where the next one starts.
        end = bytes.readableBytesView[...end].firstIndex(of: UInt8(ascii: "\n")) ?? end
        if meter.start == nil { isInMethod = true }
        uppercaseMethod(in: &bytes, through: end)
      }
      guard let part = bytes.readSlice(length: end + 1 - bytes.readerIndex) else { break }
      forward(wrapInboundOut(part), context)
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
