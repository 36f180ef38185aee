import NIOCore
import TestSupport
import Testing

@testable import WebSocket

@Suite struct WebSocketAssemblerTests {
  private typealias Output = WebSocketAssembler.Output

  private func frame(
    _ opcode: WebSocketOpcode, _ payload: ByteBuffer, isFinal: Bool = true, sentBy: WebSocketSide
  ) -> ByteBuffer {
    let key = sentBy == .client ? WebSocketMaskKey(.random(in: 0...UInt32.max)) : nil
    var bytes = ByteBuffer()
    WebSocketFrameHead(
      isFinal: isFinal, opcode: opcode, maskKey: key, length: payload.readableBytes
    ).write(to: &bytes)
    var payload = payload
    key?.apply(to: &payload, at: 0)
    bytes.writeBuffer(&payload)
    return bytes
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

  /// Whatever parts the frames and the network cut them into, messages come out as they went in.
  @Test(arguments: [WebSocketSide.client, .server])
  func messagesSurviveEveryCut(_ sender: WebSocketSide) throws {
    var random = SeededRandom(seed: 1)
    for _ in 0..<Soak.size(10, soaking: 40) {
      var expected: [Output] = []
      var wire = ByteBuffer()
      for _ in 0..<Int.random(in: 1...5, using: &random) {
        let message = randomMessage(&random)
        var rest = message.bytes
        var opcode =
          if case .text = message { WebSocketOpcode.text } else { WebSocketOpcode.binary }
        repeat {
          if Int.random(in: 0..<3, using: &random) == 0 {
            let payload = ByteBuffer(string: "ping")
            wire.writeImmutableBuffer(frame(.ping, payload, sentBy: sender))
            expected.append(.ping(payload))
          }
          let size = Int.random(in: 0...rest.readableBytes, using: &random)
          let part = rest.readSlice(length: size) ?? ByteBuffer()
          let isLast = rest.readableBytes == 0
          wire.writeImmutableBuffer(frame(opcode, part, isFinal: isLast, sentBy: sender))
          opcode = .continuation
        } while rest.readableBytes > 0
        expected.append(.message(message))
      }
      var assembler = WebSocketAssembler(sentBy: sender, maximumMessageBytes: 1 << 20)
      var received = ByteBuffer()
      var outputs: [Output] = []
      while wire.readableBytes > 0 {
        let size = min(wire.readableBytes, Int.random(in: 1...3000, using: &random))
        received.writeImmutableBuffer(wire.readSlice(length: size) ?? ByteBuffer())
        while let output = try assembler.next(&received) { outputs.append(output) }
      }
      #expect(outputs == expected)
      #expect(received.readableBytes == 0)
    }
  }

  @Test func whatIsNotTextIsFoundAsSoonAsItIsThere() throws {
    var assembler = WebSocketAssembler(sentBy: .server, maximumMessageBytes: 100)
    var bytes = frame(.text, ByteBuffer(bytes: [0x61, 0xff]), isFinal: false, sentBy: .server)
    #expect(throws: WebSocketFault.invalidText) { try assembler.next(&bytes) }
    // Half a character at the end.
    assembler = WebSocketAssembler(sentBy: .server, maximumMessageBytes: 100)
    bytes = frame(.text, ByteBuffer(bytes: [0xc3]), sentBy: .server)
    #expect(throws: WebSocketFault.invalidText) { try assembler.next(&bytes) }
    // In two parts it is whole; a binary message has no such rule.
    assembler = WebSocketAssembler(sentBy: .server, maximumMessageBytes: 100)
    bytes = frame(.text, ByteBuffer(bytes: [0xc3]), isFinal: false, sentBy: .server)
    bytes.writeImmutableBuffer(frame(.continuation, ByteBuffer(bytes: [0xa9]), sentBy: .server))
    #expect(try assembler.next(&bytes) == .message(.text("é")))
    bytes = frame(.binary, ByteBuffer(bytes: [0xc3]), sentBy: .server)
    #expect(try assembler.next(&bytes) == .message(.binary(ByteBuffer(bytes: [0xc3]))))
  }

  @Test func whatIsTooLargeIsFoundByItsHeadAlone() throws {
    var assembler = WebSocketAssembler(sentBy: .server, maximumMessageBytes: 100)
    var bytes = ByteBuffer()
    WebSocketFrameHead(opcode: .binary, length: 101).write(to: &bytes)
    #expect(throws: WebSocketFault.tooLarge(100)) { try assembler.next(&bytes) }
  }

  @Test func closesAreRead() throws {
    func close(_ payload: [UInt8]) throws -> WebSocketClosure {
      try WebSocketClosure(payload: ByteBuffer(bytes: payload))
    }
    #expect(try close([]) == WebSocketClosure(code: nil))
    #expect(try close([3, 232]) == .normal)
    #expect(try close([3, 243, 0x68, 0x69]) == WebSocketClosure(code: 1011, reason: "hi"))
    #expect(try close([0x0f, 0xa0]) == WebSocketClosure(code: 4000))
    for payload: [UInt8] in [
      [3], [0, 1], [3, 237], [3, 238], [3, 247], [7, 208], [3, 232, 0xff],
    ] {
      #expect(throws: WebSocketFault.self) { try close(payload) }
    }
    // A reason that is too long is cut between characters.
    let long = WebSocketClosure(code: 1000, reason: String(repeating: "€", count: 60)).payload
    #expect(try WebSocketClosure(payload: long).reason == String(repeating: "€", count: 41))
  }

  @Test func theValidatorAgreesWithTheStandardLibrary() {
    var random = SeededRandom(seed: 1)
    let pieces: [[UInt8]] = [
      [0x61], Array("abcdefgh".utf8), Array("é".utf8), Array("€".utf8), Array("👋".utf8), [0x80],
      [0xc0, 0x80], [0xe0, 0x80, 0x80], [0xed, 0xa0, 0x80], [0xf4, 0x90, 0x80, 0x80], [0xf5],
      [0xf0, 0x8f, 0xbf, 0xbf], [0xef, 0xbf, 0xbf], [0xc3],
    ]
    for _ in 0..<3000 {
      var bytes: [UInt8] = []
      for _ in 0..<Int.random(in: 0...6, using: &random) {
        // Mostly good ones, so that not all texts are bad.
        let range = Int.random(in: 0..<8, using: &random) == 0 ? 0..<pieces.count : 0..<5
        bytes += pieces[Int.random(in: range, using: &random)]
      }
      var validator = UTF8Validator()
      let cut = Int.random(in: 0...bytes.count, using: &random)
      let isValid =
        validator.accept(bytes[..<cut]) && validator.accept(bytes[cut...]) && validator.isComplete
      #expect(isValid == (String(validating: bytes, as: UTF8.self) != nil), "\(bytes)")
    }
  }
}
