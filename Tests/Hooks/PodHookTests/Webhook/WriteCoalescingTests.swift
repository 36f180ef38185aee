import NIOCore
import NIOEmbedded
import Testing

@testable import PodHook

@Suite struct WriteCoalescingTests {
  /// Records the operations that pass the handler.
  private final class Recorder: ChannelOutboundHandler {
    typealias OutboundIn = ByteBuffer

    var operations: [String] = []

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
      operations.append(String(buffer: unwrapOutboundIn(data)))
      promise?.succeed()
    }

    func flush(context: ChannelHandlerContext) { operations.append("flush") }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
      operations.append("close")
      context.close(mode: mode, promise: promise)
    }
  }

  private func makeChannel() -> (EmbeddedChannel, Recorder) {
    let recorder = Recorder()
    return (EmbeddedChannel(handlers: [recorder, WriteCoalescingHandler()]), recorder)
  }

  private func write(_ parts: String..., to channel: EmbeddedChannel) {
    for part in parts { channel.write(ByteBuffer(string: part), promise: nil) }
  }

  @Test func writesBetweenFlushesAreJoined() {
    let (channel, recorder) = makeChannel()
    write("head ", "body", "", to: channel)
    channel.flush()
    channel.flush()
    write("next", to: channel)
    channel.flush()
    #expect(recorder.operations == ["head body", "flush", "flush", "next", "flush"])
  }

  @Test func aPromiseIsPassedOn() {
    let (channel, recorder) = makeChannel()
    write("head ", to: channel)
    let isWritten = NIOLoopBoundBox(false, eventLoop: channel.eventLoop)
    channel.write(ByteBuffer(string: "body")).whenSuccess { isWritten.value = true }
    #expect(recorder.operations == ["head body"])
    #expect(isWritten.value)
  }

  @Test func writesPrecedeAClose() {
    let (channel, recorder) = makeChannel()
    write("head ", "body", to: channel)
    channel.close(promise: nil)
    #expect(recorder.operations == ["head body", "close"])
  }
}
