import LLMProtocols
import TestSupport
import Testing

/// Seeded random streams, split at random positions.
@Suite struct ServerSentEventPropertyTests {
  @Test func anySplitGivesTheSameElements() throws {
    var random = SeededRandom(seed: 1)
    for _ in 0..<Soak.size(500, soaking: 2000) {
      let bytes = Self.randomBytes(using: &random)
      var whole = ServerSentEventParser()
      let expected = try whole.parse(bytes)
      var single = ServerSentEventParser()
      #expect(try bytes.flatMap { try single.parse([$0]) } == expected)
      var cut = ServerSentEventParser()
      var elements: [ServerSentElement] = []
      var rest = bytes[...]
      while !rest.isEmpty {
        let length = Int.random(in: 0...rest.count, using: &random)
        elements += try cut.parse(rest.prefix(length))
        rest = rest.dropFirst(length)
      }
      #expect(elements == expected)
      #expect(cut.bufferedBytes == whole.bufferedBytes)
      #expect(cut.lastEventID == whole.lastEventID)
    }
  }

  @Test func encodedEventsRoundTrip() throws {
    var random = SeededRandom(seed: 2)
    for _ in 0..<500 {
      var output: [UInt8] = []
      var expected: [ServerSentElement] = []
      for _ in 0..<Int.random(in: 0...6, using: &random) {
        switch Int.random(in: 0..<8, using: &random) {
        case 0:
          output += ServerSentEventEncoder.encode(comment: "keep-alive")
        case 1:
          output += "retry: 3000\n\n".utf8
          expected.append(.retry(milliseconds: 3000))
        default:
          let event = ServerSentEvent(
            name: ["", "a", "message_start"].randomElement(using: &random) ?? "",
            data: Self.randomText(using: &random))
          ServerSentEventEncoder.append(event, to: &output)
          expected.append(.event(event))
        }
      }
      var parser = ServerSentEventParser()
      #expect(try parser.parse(output) == expected)
      #expect(parser.bufferedBytes == 0)
    }
  }

  /// Lines of every kind with every ending, and some corruption.
  private static func randomBytes(using random: inout SeededRandom) -> [UInt8] {
    let parts = [
      "data: x", "data", "data:", "data: {\"a\":1}", "id: 1", "id", "id: \0", "event: e", "event",
      "retry: 5", ": comment", ":", "", "", "", "é😀", "\u{FEFF}", "datum: 1", "\u{FEFF}data: m",
    ]
    let ends = ["\n", "\r", "\r\n", "\n\n", "\r\r", "\r\n\r\n", "\n\r", ""]
    var bytes: [UInt8] = []
    for _ in 0..<Int.random(in: 0...12, using: &random) {
      bytes += Array((parts.randomElement(using: &random) ?? "").utf8)
      bytes += Array((ends.randomElement(using: &random) ?? "").utf8)
    }
    if !bytes.isEmpty, Bool.random(using: &random) {
      bytes[Int.random(in: 0..<bytes.count, using: &random)] = .random(in: 0...255, using: &random)
    }
    return bytes
  }

  /// Lines end in line feeds: a reader cannot tell other endings from them.
  private static func randomText(using random: inout SeededRandom) -> String {
    (0..<Int.random(in: 0...5, using: &random)).map { _ in
      ["a", " ", "\n", ":", "é", "data: "].randomElement(using: &random) ?? ""
    }.joined()
  }
}

@Suite struct ServerSentEventEncoderTests {
  private func text(_ write: (inout [UInt8]) -> Void) -> String {
    var output: [UInt8] = []
    write(&output)
    return String(decoding: output, as: UTF8.self)
  }

  @Test func writesTheNameAndTheDataButNoID() {
    let event = ServerSentEvent(name: "error", data: "{}", id: "7")
    #expect(
      text { ServerSentEventEncoder.append(event, to: &$0) }
        == "event: error\ndata: {}\n\n")
    #expect(
      text { ServerSentEventEncoder.append(ServerSentEvent(data: "[DONE]"), to: &$0) }
        == "data: [DONE]\n\n")
  }

  @Test func untrustedTextCannotForgeAField() {
    let forged = text {
      ServerSentEventEncoder.append(
        ServerSentEvent(name: "a\r\nid: 1\0", data: "b\r\nc\rd\n\ne"), to: &$0)
    }
    #expect(
      forged
        == "event: aid: 1\ndata: b\ndata: c\ndata: d\ndata: \ndata: e\n\n")
    let comment = text { $0 = ServerSentEventEncoder.encode(comment: "a\ndata: x") }
    #expect(comment == ": a\n: data: x\n")
  }
}
