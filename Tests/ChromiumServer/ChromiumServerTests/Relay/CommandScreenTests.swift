import NIOCore
import Testing
import WebSocket

@testable import ChromiumServer

@Suite struct CommandScreenTests {
  private let rules = CommandRules(
    allowsAnyNetwork: false, downloads: "/d", sharedDirectory: nil)

  private func frame(
    _ text: [UInt8], _ opcode: WebSocketOpcode = .text, isFinal: Bool = true,
    key: UInt32 = 0x1234_5678
  ) -> ByteBuffer {
    var frame = ByteBuffer()
    let mask = WebSocketMaskKey(key)
    WebSocketFrameHead(isFinal: isFinal, opcode: opcode, maskKey: mask, length: text.count)
      .write(to: &frame)
    var payload = ByteBuffer(bytes: text)
    mask.apply(to: &payload, at: 0)
    frame.writeBuffer(&payload)
    return frame
  }

  private struct Outcome {
    var passed = ByteBuffer()
    var answers: [CommandRefusal] = []
    var hasEnded = false
    var fault: WebSocketFault?
  }

  /// Sends bytes through, in pieces of a size.
  private func run(_ bytes: ByteBuffer, size: Int) -> Outcome {
    var scanner = WebSocketFrameScanner(sentBy: .client, maximumMessageBytes: 64 << 20)
    var screen = CommandScreen(rules)
    var outcome = Outcome()
    var (rest, unread) = (bytes, ByteBuffer())
    do throws(WebSocketFault) {
      while let part = rest.readSlice(length: min(size, rest.readableBytes)),
        part.readableBytes > 0
      {
        unread.writeImmutableBuffer(part)
        while let piece = try scanner.next(&unread) {
          switch try screen.take(piece) {
          case .pass(let bytes)?: outcome.passed.writeImmutableBuffer(bytes)
          case .answer(let refusal)?: outcome.answers.append(refusal)
          case .endSession?: outcome.hasEnded = true
          case nil: break
          }
        }
      }
    } catch {
      outcome.fault = error
    }
    return outcome
  }

  private func command(_ method: String, _ parameters: String = "{}") -> [UInt8] {
    Array(#"{"id":7,"method":"\#(method)","params":\#(parameters)}"#.utf8)
  }

  private func long(_ method: String, _ end: String = "}") -> [UInt8] {
    let filler = String(repeating: "x", count: CommandScreen.longestKept)
    return Array(#"{"id":7,"params":{"a":"\#(filler)"},"method":"\#(method)"\#(end)"#.utf8)
  }

  @Test(arguments: [1, 2, 3, 5, 64, 1 << 16])
  func framesPassAsTheyCame(_ size: Int) {
    var stream = ByteBuffer()
    let ping: [UInt8] = Array("p".utf8)
    let whole = command("Page.enable")
    stream.writeImmutableBuffer(frame(whole))
    stream.writeImmutableBuffer(frame(ping, .ping))
    // In three parts, with a control frame in between, and an empty one.
    stream.writeImmutableBuffer(frame(Array(whole[..<5]), isFinal: false))
    stream.writeImmutableBuffer(frame([], .continuation, isFinal: false))
    stream.writeImmutableBuffer(frame(Array(whole[5...]), .continuation))
    stream.writeImmutableBuffer(frame([0x03, 0xe8], .close))
    let outcome = run(stream, size: size)
    #expect(outcome.passed == stream)
    #expect(outcome.fault == nil && outcome.answers.isEmpty)
  }

  @Test func aPingWithinAMessageGoesAheadOfIt() {
    let whole = command("Page.enable")
    let parts = [
      frame(Array(whole[..<5]), isFinal: false), frame([1], .ping),
      frame(Array(whole[5...]), .continuation),
    ]
    var stream = ByteBuffer()
    for part in parts { stream.writeImmutableBuffer(part) }
    var expected = parts[1]
    expected.writeImmutableBuffer(parts[0])
    expected.writeImmutableBuffer(parts[2])
    #expect(run(stream, size: 3).passed == expected)
  }

  @Test(arguments: [1, 7, 1 << 16])
  func aRefusedCommandIsAnsweredAndTheNextOnePasses(_ size: Int) {
    var stream = frame(command("Page.navigate", #"{"url":"file:///"}"#))
    let next = frame(command("Page.enable"))
    stream.writeImmutableBuffer(next)
    let outcome = run(stream, size: size)
    #expect(outcome.answers.map(\.id) == [7])
    #expect(outcome.passed == next)
    #expect(run(frame(command("Browser.close")), size: size).hasEnded)
  }

  @Test func aChangedCommandIsAFrameOfItsOwn() throws {
    let outcome = run(
      frame(command("Page.setDownloadBehavior", #"{"downloadPath":"/etc"}"#)), size: 9)
    var passed = outcome.passed
    let head = try #require(try WebSocketFrameHead.read(from: &passed, sentBy: .client))
    head.maskKey?.apply(to: &passed, at: 0)
    #expect(
      Array(passed.readableBytesView)
        == command("Page.setDownloadBehavior", #"{"downloadPath":"/d"}"#))
  }

  @Test(arguments: [1 << 10, 1 << 14, 1 << 22])
  func longCommandsPassAsTheyCame(_ size: Int) {
    let bytes = long("Runtime.evaluate")
    var stream = frame(bytes)
    #expect(run(stream, size: size).passed == stream)
    stream = frame(Array(bytes[..<(1 << 19)]), isFinal: false)
    stream.writeImmutableBuffer(frame(Array(bytes[(1 << 19)...]), .continuation, isFinal: false))
    stream.writeImmutableBuffer(frame([], .continuation))
    stream.writeImmutableBuffer(frame(command("Page.enable")))
    let outcome = run(stream, size: size)
    #expect(outcome.passed == stream)
    #expect(outcome.fault == nil)
  }

  /// A control frame must not get in between the parts of a frame: what follows would be read as
  /// frames that nobody has looked at.
  @Test(arguments: [1 << 10, 1 << 14, 1 << 22])
  func aPingWithinALongCommandStaysInItsPlace(_ size: Int) {
    let bytes = long("Runtime.evaluate")
    var stream = frame(bytes, isFinal: false)
    stream.writeImmutableBuffer(frame([1, 2], .ping))
    stream.writeImmutableBuffer(frame([], .continuation, isFinal: false))
    stream.writeImmutableBuffer(frame([], .ping))
    stream.writeImmutableBuffer(frame([], .continuation))
    #expect(run(stream, size: size).passed == stream)
  }

  /// What the browser does not have to its end it does not do.
  @Test(arguments: [1 << 10, 1 << 14, 1 << 22])
  func theEndOfALongCommandIsKeptBackUntilItMayPass(_ size: Int) throws {
    for bytes in [
      long("Page.navigate"), long("Target.createTarget"),
      long("A.b", #","method":"Page.navigate"}"#),
      long("Runtime.evaluate", "/**/}"), long("Runtime.evaluate", ""),
    ] {
      var parts = ByteBuffer()
      parts.writeImmutableBuffer(frame(Array(bytes[..<100]), isFinal: false))
      parts.writeImmutableBuffer(frame(Array(bytes[100...]), .continuation, isFinal: false))
      parts.writeImmutableBuffer(frame([], .continuation))
      for stream in [frame(bytes), parts] {
        let outcome = run(stream, size: size)
        #expect(outcome.fault?.closeCode == 1008)
        #expect(outcome.passed.readableBytes < stream.readableBytes)
        // Not even an empty last frame.
        var scanner = WebSocketFrameScanner(sentBy: .client, maximumMessageBytes: 64 << 20)
        var passed = outcome.passed
        var isWhole = false
        while let piece = try scanner.next(&passed) {
          if case .payload = piece, scanner.isBetweenMessages { isWhole = true }
        }
        #expect(!isWhole)
      }
    }
  }

  @Test func binaryMessagesAreRefused() {
    #expect(run(frame([1, 2], .binary), size: 4).fault?.closeCode == 1003)
  }
}
