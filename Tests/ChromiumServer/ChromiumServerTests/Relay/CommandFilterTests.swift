import Core
import NIOCore
import Testing
import WebSocket

@testable import ChromiumServer

@Suite struct CommandFilterTests {
  private let rules = CommandRules(
    forwarder: nil, downloads: "/d", sharedDirectory: nil)

  private let budget = ByteBudget(limit: 3 << 20)

  private func frame(
    _ text: [UInt8], _ opcode: WebSocketOpcode = .text, isFinal: Bool = true,
    key: UInt32 = 0x1234_5678
  ) -> ByteBuffer {
    var frame = ByteBuffer()
    let mask = WebSocketMaskKey(key)
    WebSocketFrameHeader(isFinal: isFinal, opcode: opcode, maskKey: mask, length: text.count)
      .write(to: &frame)
    var payload = ByteBuffer(bytes: text)
    mask.apply(to: &payload, at: 0)
    frame.writeBuffer(&payload)
    return frame
  }

  private struct Outcome {
    var passed = ByteBuffer()
    var replies: [CommandError] = []
    var hasEnded = false
    var violation: WebSocketProtocolError?
  }

  /// Passes bytes through the filter in chunks of `size`.
  private func run(_ bytes: ByteBuffer, size: Int) -> Outcome {
    var scanner = WebSocketFrameScanner(sentBy: .client, maximumMessageBytes: 64 << 20)
    var filter = CommandFilter(rules, budget: budget)
    var outcome = Outcome()
    var (rest, unread) = (bytes, ByteBuffer())
    do throws(WebSocketProtocolError) {
      while let part = rest.readSlice(length: min(size, rest.readableBytes)),
        part.readableBytes > 0
      {
        unread.writeImmutableBuffer(part)
        while let chunk = try scanner.next(&unread) {
          switch try filter.take(chunk) {
          case .pass(let bytes)?: outcome.passed.writeImmutableBuffer(bytes)
          case .reply(let refusal)?: outcome.replies.append(refusal)
          case .endSession?: outcome.hasEnded = true
          case .substitute?, nil: break
          }
        }
      }
    } catch {
      outcome.violation = error
    }
    return outcome
  }

  private func command(_ method: String, _ parameters: String = "{}") -> [UInt8] {
    Array(#"{"id":7,"method":"\#(method)","params":\#(parameters)}"#.utf8)
  }

  private func long(_ method: String, bytes: Int) -> [UInt8] {
    let filler = String(repeating: "x", count: bytes)
    return Array(
      #"{"params":{"url":"data:,\#(filler)"},"method":"\#(method)","sessionId":"S","id":8}"#.utf8)
  }

  private func joined(_ frames: ByteBuffer...) -> ByteBuffer {
    var stream = ByteBuffer()
    for frame in frames { stream.writeImmutableBuffer(frame) }
    return stream
  }

  /// Returns a message in three frames, one of them empty, with a ping in between.
  private func fragments(_ text: [UInt8]) -> ByteBuffer {
    joined(
      frame(Array(text[..<(text.count / 2)]), isFinal: false), frame([1], .ping),
      frame([], .continuation, isFinal: false),
      frame(Array(text[(text.count / 2)...]), .continuation))
  }

  @Test(arguments: [1, 2, 3, 5, 64, 1 << 16])
  func aCommandPassesAsOneFrameAfterTheControlFramesWithinIt(_ size: Int) {
    let (text, close) = (command("Page.enable"), frame([0x03, 0xe8], .close))
    let outcome = run(joined(fragments(text), close), size: size)
    #expect(outcome.passed == joined(frame([1], .ping), frame(text, key: 0), close))
    #expect(outcome.violation == nil && outcome.replies.isEmpty)
  }

  @Test(arguments: [1, 7, 1 << 16])
  func aRejectedCommandGetsAnErrorAndTheNextOnePasses(_ size: Int) {
    var stream = frame(command("Page.navigate", #"{"url":"file:///"}"#))
    let next = frame(command("Page.enable"), key: 0)
    stream.writeImmutableBuffer(next)
    let outcome = run(stream, size: size)
    #expect(outcome.replies.map(\.id) == [7])
    #expect(outcome.passed == next)
    #expect(run(frame(command("Browser.close")), size: size).hasEnded)
  }

  @Test func aRewrittenCommandIsReframed() throws {
    let outcome = run(
      frame(command("Page.setDownloadBehavior", #"{"downloadPath":"/etc"}"#)), size: 9)
    var passed = outcome.passed
    let head = try #require(try WebSocketFrameHeader.read(from: &passed, sentBy: .client))
    head.maskKey?.apply(to: &passed, at: 0)
    #expect(
      Array(passed.readableBytesView)
        == command("Page.setDownloadBehavior", #"{"downloadPath":"/d"}"#))
  }

  @Test(arguments: [1 << 10, 1 << 22])
  func onlyCommandsAboveTheLimitFail(_ size: Int) {
    let large = long("Page.navigate", bytes: 2 << 20)
    let oversized = long("Page.navigate", bytes: 4 << 20)
    let outcome = run(joined(frame(oversized), fragments(oversized), frame(large)), size: size)
    let refusal = CommandError(
      id: 8, session: "S", code: -32000,
      reason: "Page.navigate: the command is larger than 3 MiB (--max-command-bytes)")
    #expect(outcome.replies == [refusal, refusal])
    let isPassed = outcome.passed == joined(frame([1], .ping), frame(large, key: 0))
    #expect(isPassed)
  }

  @Test func theConnectionsOfASessionShareItsBudget() {
    let large = frame(long("Page.navigate", bytes: 2 << 20))
    let other = budget.makeReservation()
    #expect(other.resize(to: 2 << 20))
    #expect(run(large, size: 1 << 16).replies.map(\.id) == [8])
    #expect(other.resize(to: 0))
    #expect(run(large, size: 1 << 16).replies.isEmpty)
    // The closed connection has released its share.
    #expect(other.resize(to: budget.limit))
  }

  @Test func binaryMessagesAreRefused() {
    #expect(run(frame([1, 2], .binary), size: 4).violation?.closeCode == 1003)
  }
}
