import NIOCore
import Testing

@testable import RedisProxy

@Suite struct ReplyQueueTests {
  private func bytes(_ text: String) -> ByteBuffer { ByteBuffer(string: text) }

  /// Returns a queue that expects replies from these connections.
  private func expecting(_ sources: Int...) -> ReplyQueue<Int> {
    var order = ReplyQueue<Int>()
    for source in sources { _ = order.append(source) }
    return order
  }

  @Test func commandsInARowOnOneConnectionAreOneRun() {
    var order = ReplyQueue<Int>()
    let continuesRun = [1, 1, 2, 1].map { order.append($0) }
    #expect(continuesRun == [false, true, false, false])
    #expect(order.outstanding == 4)
  }

  @Test func earlyRepliesAreBuffered() {
    var order = expecting(1, 2, 1)
    #expect(!order.isNext(2))
    order.buffer(bytes("b"), replies: 1, from: 2)
    #expect(order.bufferedBytes == 1)
    let released = order.written(1)
    #expect(released == [bytes("b")])
    #expect(order.isNext(1))
    #expect(order.bufferedBytes == 0)
    #expect(order.outstanding == 1)
    let last = order.written(1)
    #expect(last.isEmpty)
    #expect(order.isEmpty)
  }

  @Test func aPartlyBufferedReplyIsReleasedInOrder() {
    var order = expecting(1, 2)
    order.buffer(bytes("be"), replies: 0, from: 2)
    let released = order.written(1)
    #expect(released == [bytes("be")])
    #expect(order.isNext(2))
    #expect(order.outstanding == 1)
  }

  @Test func chunksOfOneBufferedReplyStayTogether() {
    var order = expecting(1, 2, 2)
    order.buffer(bytes("b"), replies: 0, from: 2)
    order.buffer(bytes("b"), replies: 1, from: 2)
    order.buffer(bytes("c"), replies: 1, from: 2)
    let released = order.written(1)
    #expect(released == [bytes("b"), bytes("b"), bytes("c")])
    #expect(order.isEmpty)
  }

  @Test func aBufferedReplyKeepsItsPosition() {
    var order = expecting(1, 2)
    order.buffer(bytes("later"), replies: 1, from: 2)
    _ = order.append(1)
    let released = order.written(1)
    #expect(released == [bytes("later")])
    #expect(order.outstanding == 1)
  }
}
