import NIOCore
import NIOEmbedded
import Testing

@testable import HTTPServer

@Suite struct HTTPHeadMeterTests {
  /// Ends the head after the first bytes that it gets, as the parser does with a short one.
  private final class Parser: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    let meter: HTTPHeadMeter
    let findsHead: Bool
    var count = 0

    init(_ meter: HTTPHeadMeter, findsHead: Bool) {
      self.meter = meter
      self.findsHead = findsHead
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      count += unwrapInboundIn(data).readableBytes
      if findsHead { meter.endHead() }
    }
  }

  /// TLS passes on the plain text of several socket reads at once.
  @Test(arguments: [true, false], [true, false])
  func onlyTheHeadOfALargeReadCounts(findsHead: Bool, uppercasesMethods: Bool) throws {
    let meter = HTTPHeadMeter(limit: 1024 + HTTPServerLimits.readBytes)
    let parser = Parser(meter, findsHead: findsHead)
    let channel = EmbeddedChannel()
    try channel.pipeline.syncOperations.addHandlers(
      HTTPHeadMeterHandler(meter, uppercasesMethods: uppercasesMethods), parser)
    let size = 4 * HTTPServerLimits.readBytes
    _ = try? channel.writeInbound(ByteBuffer(repeating: UInt8(ascii: "A"), count: size))
    #expect(meter.isStopped != findsHead)
    #expect(parser.count == (findsHead ? size : HTTPServerLimits.readBytes))
  }
}
