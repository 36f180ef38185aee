import JSON
import NIOCore
import Testing
import WebSocket

@testable import ChromiumServer

@Suite struct ReplyFilterTests {
  private let refusals = PendingRefusals()
  private let rejection = CommandError(id: 2, code: -1, reason: "no")

  /// Passes browser messages through the filter in chunks of `size`, and returns the client's.
  private func run(_ messages: [String], size: Int) throws -> [String] {
    var filter = ReplyFilter(refusals)
    var scanner = WebSocketFrameScanner(sentBy: .server, maximumMessageBytes: 64 << 20)
    var bytes = ByteBuffer()
    for message in messages {
      bytes.writeImmutableBuffer(ByteBuffer.textFrame(Array(message.utf8), sentBy: .server))
    }
    var (unread, passed) = (ByteBuffer(), ByteBuffer())
    while let part = bytes.readSlice(length: min(size, bytes.readableBytes)),
      part.readableBytes > 0
    {
      unread.writeImmutableBuffer(part)
      while let chunk = try scanner.next(&unread) {
        if let output = filter.take(chunk) { passed.writeImmutableBuffer(output) }
      }
    }
    var received: [String] = []
    while let head = try WebSocketFrameHeader.read(from: &passed, sentBy: .server) {
      received.append(passed.readString(length: head.length) ?? "")
    }
    return received
  }

  private func wrapped(_ message: String, depth: Int) -> String {
    guard depth > 0 else { return message }
    var writer = JSONWriter()
    writer.string(wrapped(message, depth: depth - 1))
    return #"{"method":"Target.receivedMessageFromTarget","params":{"sessionId":"N\#(depth)","#
      + #""message":\#(writer.string),"targetId":"A"}}"#
  }

  @Test func largeUnrelatedMessagesAreStreamed() throws {
    _ = refusals.add(rejection)
    let text = String(repeating: "x", count: 1 << 20)
    let messages = [
      #"{"id":1,"result":{"data":"\#(text)"}}"#,
      #"{"method":"Network.dataReceived","params":{"data":"\#(text)"}}"#,
    ]
    #expect(try run(messages, size: 1 << 14) == messages)
  }

  @Test(arguments: [1, 2, 4], [1, 7, 1 << 16])
  func onlyThePlaceholdersReplyBecomesTheError(_ depth: Int, _ size: Int) throws {
    let id = try #require(refusals.add(rejection))
    let others = [
      #"{"method":"Page.loadEventFired","params":{"timestamp":1}}"#, #"{"id":2,"result":{}}"#,
      #"{"id":3,"result":{"data":"\#(String(repeating: "x", count: 20_000))"}}"#,
    ]
    let messages = others + [#"{"id":\#(id),"result":{},"sessionId":"S"}"#]
    let expected = others + [#"{"id":2,"error":{"code":-1,"message":"no"},"sessionId":"S"}"#]
    let received = try run(messages.map { wrapped($0, depth: depth) }, size: size)
    #expect(received == expected.map { wrapped($0, depth: depth) })
    #expect(refusals.isEmpty)
  }
}
