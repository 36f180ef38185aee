import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@testable import WebSocket

@Suite struct WebSocketMessageTests {
  private func frame(
    _ opcode: WebSocketOpcode, _ payload: ByteBuffer, isFinal: Bool = true
  ) -> ByteBuffer {
    var bytes = ByteBuffer()
    WebSocketFrameHeader(isFinal: isFinal, opcode: opcode, length: payload.readableBytes)
      .write(to: &bytes)
    bytes.writeImmutableBuffer(payload)
    return bytes
  }

  /// Passes reads through a connection's pipeline, closes it, and returns its inbox.
  private func inbox(after reads: [ByteBuffer], limit: Int = 100) throws -> WebSocketInbox {
    var configuration = WebSocketConfiguration()
    configuration.maximumMessageBytes = limit
    configuration.keepAliveInterval = nil
    let inbox = WebSocketInbox(configuration)
    let handler = WebSocketConnectionHandler(
      url: WebSocketURL(host: "h"), configuration: configuration, inbox: inbox)
    let channel = EmbeddedChannel(handlers: handler.makePipeline())
    for bytes in reads { try channel.writeInbound(bytes) }
    _ = try channel.finish(acceptAlreadyClosed: true)
    return inbox
  }

  private func firstMessage(_ reads: ByteBuffer...) async throws -> WebSocketMessage? {
    try await inbox(after: reads).take(address: "").get()
  }

  private func randomMessage(_ random: inout SeededRandom) -> WebSocketMessage {
    let size = [0, 1, 7, 125, 126, 5000, 70_000].randomElement(using: &random) ?? 0
    if Bool.random(using: &random) {
      return .binary(ByteBuffer(bytes: random.bytes(size)))
    }
    let characters = ["a", "é", "€", "👋"]
    let text = (0..<size / 2).map { _ in characters.randomElement(using: &random) ?? "" }
    return .text(text.joined())
  }

  @Test func messagesSurviveAnyFragmentation() async throws {
    var random = SeededRandom(seed: 1)
    for _ in 0..<Soak.size(10, soaking: 40) {
      var expected: [WebSocketMessage] = []
      var wire = ByteBuffer()
      for _ in 0..<Int.random(in: 1...5, using: &random) {
        let message = randomMessage(&random)
        var rest = message.bytes
        var opcode =
          if case .text = message { WebSocketOpcode.text } else { WebSocketOpcode.binary }
        repeat {
          if Int.random(in: 0..<3, using: &random) == 0 {
            let payload = ByteBuffer(string: "ping")
            wire.writeImmutableBuffer(frame(.ping, payload))
          }
          let size = Int.random(in: 0...rest.readableBytes, using: &random)
          let part = rest.readSlice(length: size) ?? ByteBuffer()
          let isLast = rest.readableBytes == 0
          wire.writeImmutableBuffer(frame(opcode, part, isFinal: isLast))
          opcode = .continuation
        } while rest.readableBytes > 0
        expected.append(message)
      }
      var reads: [ByteBuffer] = []
      while wire.readableBytes > 0 {
        let size = min(wire.readableBytes, Int.random(in: 1...3000, using: &random))
        reads.append(wire.readSlice(length: size) ?? ByteBuffer())
      }
      let inbox = try inbox(after: reads, limit: 1 << 20)
      for message in expected { #expect(try await inbox.take(address: "").get() == message) }
    }
  }

  @Test func textMustBeValidUTF8() async throws {
    let half = ByteBuffer(bytes: [0xc3])
    let invalid = frame(.text, ByteBuffer(bytes: [0x61, 0xff]), isFinal: false)
    let end = frame(.continuation, ByteBuffer(bytes: [0xa9]))
    #expect(await webSocketError { _ = try await firstMessage(invalid, end) }?.kind == .malformed)
    #expect(
      await webSocketError { _ = try await firstMessage(frame(.text, half)) }?.kind == .malformed)
    // A character may span two fragments, and binary messages are not checked.
    #expect(try await firstMessage(frame(.text, half, isFinal: false), end) == .text("é"))
    #expect(try await firstMessage(frame(.binary, half)) == .binary(half))
  }

  @Test func anOversizedMessageIsRejectedByItsHeader() async {
    var bytes = ByteBuffer()
    WebSocketFrameHeader(opcode: .binary, length: 101).write(to: &bytes)
    #expect(await webSocketError { _ = try await firstMessage(bytes) }?.kind == .tooLarge)
  }

  @Test func theNumberOfFragmentsIsLimited() async {
    var bytes = frame(.binary, ByteBuffer(), isFinal: false)
    for _ in 0..<1 << 14 {
      bytes.writeImmutableBuffer(frame(.continuation, ByteBuffer(), isFinal: false))
    }
    #expect(await webSocketError { _ = try await firstMessage(bytes) }?.kind == .tooLarge)
  }

  @Test func closesAreRead() throws {
    func close(_ payload: [UInt8]) throws -> WebSocketCloseStatus {
      try WebSocketCloseStatus(payload: ByteBuffer(bytes: payload))
    }
    #expect(try close([]) == WebSocketCloseStatus(code: nil))
    #expect(try close([3, 232]) == .normal)
    #expect(try close([3, 243, 0x68, 0x69]) == WebSocketCloseStatus(code: 1011, reason: "hi"))
    #expect(try close([0x0f, 0xa0]) == WebSocketCloseStatus(code: 4000))
    for payload: [UInt8] in [
      [3], [0, 1], [3, 237], [3, 238], [3, 247], [7, 208], [3, 232, 0xff],
    ] {
      #expect(throws: WebSocketProtocolError.self) { try close(payload) }
    }
    // A reason that is too long is cut between characters.
    let long = WebSocketCloseStatus(code: 1000, reason: String(repeating: "€", count: 60)).payload
    #expect(try WebSocketCloseStatus(payload: long).reason == String(repeating: "€", count: 41))
  }

  @Test func textValidationAgreesWithTheStandardLibrary() async {
    var random = SeededRandom(seed: 1)
    let pieces: [[UInt8]] = [
      [0x61], Array("abcdefgh".utf8), Array("é".utf8), Array("€".utf8), Array("👋".utf8), [0x80],
      [0xc0, 0x80], [0xe0, 0x80, 0x80], [0xed, 0xa0, 0x80], [0xf4, 0x90, 0x80, 0x80], [0xf5],
      [0xf0, 0x8f, 0xbf, 0xbf], [0xef, 0xbf, 0xbf], [0xc3],
    ]
    for _ in 0..<3000 {
      var bytes: [UInt8] = []
      for _ in 0..<Int.random(in: 0...6, using: &random) {
        // Prefer valid pieces, so that some texts are valid.
        let range = Int.random(in: 0..<8, using: &random) == 0 ? 0..<pieces.count : 0..<5
        bytes += pieces[Int.random(in: range, using: &random)]
      }
      let cut = Int.random(in: 0...bytes.count, using: &random)
      let start = frame(.text, ByteBuffer(bytes: bytes[..<cut]), isFinal: false)
      let end = frame(.continuation, ByteBuffer(bytes: bytes[cut...]))
      let isValid = (try? await firstMessage(start, end)) != nil
      #expect(isValid == (String(validating: bytes, as: UTF8.self) != nil), "\(bytes)")
    }
  }
}
