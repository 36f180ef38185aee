import JSON
import TestSupport
import Testing

@testable import ChromiumServer

@Suite struct CommandEnvelopeTests {
  private func scan(_ text: String, pieceSize: Int) -> CommandEnvelope {
    let envelope = CommandEnvelope()
    let bytes = Array(text.utf8)
    for start in stride(from: 0, to: bytes.count, by: pieceSize) {
      bytes[start..<min(start + pieceSize, bytes.count)].withUnsafeBytes { envelope.scan($0) }
    }
    return envelope
  }

  private func quoted(_ text: String) -> String {
    var writer = JSONWriter()
    writer.string(text)
    return writer.string
  }

  /// Returns a command with its members in random order, among members that look like them.
  private func command(id: Int, inner: String?, _ random: inout SeededRandom) -> String {
    let pieces = ["\"", "\\", "{", "}", #""id":0,"#, "\n", "é", String(repeating: "x", count: 300)]
    let noise = (0..<6).map { _ in pieces.randomElement(using: &random) ?? "" }.joined()
    var parameters = [
      #""sessionId":"inner\#(id)""#, #""id":-1"#, #""a":\#(quoted(noise))"#,
      #""b":[{"sessionId":"x","message":"{}"},"sessionId",[1]]"#,
    ]
    if let inner { parameters.append(#""message":\#(quoted(inner))"#) }
    let list = parameters.shuffled(using: &random).joined(separator: ",")
    let members = [
      #""\u0069d" : \#(id) "#, #""method":"A.b""#, #""sessionId":"outer\#(id)""#,
      #""params":{\#(list)}"#, #""other":{"id":-2,"sessionId":"x"}"#,
    ]
    return "{" + members.shuffled(using: &random).joined(separator: ",\n") + "}"
  }

  @Test func findsTheRoutingFieldsInAnyOrderAndAtEveryDepth() throws {
    let seed = UInt64.random(in: 0 ... .max)
    print("seed: \(seed)")
    var random = SeededRandom(seed: seed)
    for _ in 0..<100 {
      let depth = Int.random(in: 0...CommandRules.maximumDepth, using: &random)
      var text: String?
      for id in 0...depth { text = command(id: id, inner: text, &random) }
      let size = Int.random(in: 1...500, using: &random)
      text = scan(text ?? "", pieceSize: size).routingJSON
      for id in (0...depth).reversed() {
        let root = try JSONDocument(parsing: Array((text ?? "").utf8)).root
        #expect(try root.field("id")?.integer == id)
        #expect(try root.field("method")?.string == "A.b")
        #expect(try root.field("sessionId")?.string == "outer\(id)")
        #expect(try root.field("params", "sessionId")?.string == "inner\(id)")
        text = try root.field("params", "message")?.string
      }
      #expect(text == nil)
    }
  }

  @Test func anyInputGivesAShortValidCommand() throws {
    let seed = UInt64.random(in: 0 ... .max)
    print("seed: \(seed)")
    var random = SeededRandom(seed: seed)
    let pieces = [
      "{", "}", "[", "]", ":", ",", "\"", "\\", "\\u", "1", "é", #""id":"#, #""method":""#,
      #"{"params":{"message":""#, String(repeating: "x", count: 2000),
    ]
    for _ in 0..<500 {
      let text = (0..<20).map { _ in pieces.randomElement(using: &random) ?? "" }.joined()
      let routingJSON = Array(scan(text, pieceSize: 100).routingJSON.utf8)
      #expect(routingJSON.count < 4096)
      #expect(try JSONDocument(parsing: routingJSON).root.isObject)
    }
  }
}
