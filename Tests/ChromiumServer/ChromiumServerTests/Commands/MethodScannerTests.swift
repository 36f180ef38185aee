import JSON
import TestSupport
import Testing

@testable import ChromiumServer

@Suite struct MethodScannerTests {
  private func verdict(_ text: String, pieces: Int = 1) -> MethodScanner.Verdict {
    var scanner = MethodScanner()
    let bytes = Array(text.utf8)
    let size = max(1, (bytes.count + pieces - 1) / pieces)
    for start in stride(from: 0, to: bytes.count, by: size) {
      bytes[start..<min(start + size, bytes.count)].withUnsafeBytes { scanner.scan($0) }
    }
    return scanner.verdict
  }

  @Test(arguments: [
    (#"{"id":1,"method":"A.b","params":{"method":"C.d"}}"#, "A.b"),
    (#"{"params":{"a":[{"method":"x"},"\\\"",-1.5e3,true,null]},"method":"A.b"}"#, "A.b"),
    (#" { "method" : "A.b" , "x" : "{\"method\":" } "#, "A.b"),
    (#"{"params":"\\","method":"A.b"}"#, "A.b"),
  ])
  func theMethodIsFoundWhereverItStands(_ text: String, _ method: String) {
    for pieces in [1, 2, 3, 7, text.utf8.count] {
      #expect(verdict(text, pieces: pieces) == .method(method, session: nil))
    }
  }

  @Test(arguments: [
    #"{"method":"A.b","method":"C.d"}"#, #"{"m\u0065thod":"A.b"}"#, #"{"method":"A\u002eb"}"#,
    #"{"method":["A.b"]}"#, #"{"method":{}}"#, #"{"method":1}"#, #"{"id":1/*"*/,"method":"A.b"}"#,
    #"{"id":1//"#, #"[{"method":"A.b"}]"#, #"{"method":"A.b""#, #"{"method":"A.b"}{"#, "", "1",
    #"{"method"}"#, #"{"a":}"#, #"{"a":1 "method":"A.b"}"#, #"{"a":"b" "method":"A.b"}"#,
    #"{"a":{} {"method":"A.b"}}"#, #"{method:"A.b"}"#, "\u{0}{}",
  ])
  func whatIsNotClearIsDoubtful(_ text: String) {
    for pieces in [1, 3, max(1, text.utf8.count)] {
      #expect(verdict(text, pieces: pieces) == .doubtful)
    }
  }

  @Test func theSessionIsFoundToo() {
    #expect(
      verdict(#"{"method":"A.b","params":{"sessionId":"X"},"sessionId":"S"}"#)
        == .method("A.b", session: "S"))
    for text in [
      #"{"method":"A.b","sessionId":"S","sessionId":"T"}"#, #"{"method":"A.b","sessionId":1}"#,
      #"{"method":"A.b","s\u0065ssionId":"S"}"#, #"{"method":"A.b","sessionId":null}"#,
    ] { #expect(verdict(text) == .doubtful) }
  }

  @Test func aMessageWithoutAMethodHasNone() {
    #expect(verdict(#"{"id":1,"params":{"method":"A.b"}}"#) == .none)
    #expect(verdict("{}") == .none)
  }

  /// Whatever a strict reader takes for a command, this one finds the same method in it, or doubts.
  @Test func itAgreesWithTheParser() {
    let seed = UInt64.random(in: 0 ... .max)
    print("seed: \(seed)")
    var random = SeededRandom(seed: seed)
    let pieces = [
      "{", "}", "[", "]", ":", ",", #""method""#, #""A.b""#, #""x""#, #""sessionId""#, "1", "null",
      #""\\""#,
      #""\"""#, " ", "\n", #""params""#, "/",
    ]
    for _ in 0..<5_000 {
      let count = Int.random(in: 1...14, using: &random)
      let inner = (0..<count).map { _ in pieces.randomElement(using: &random) ?? "" }.joined()
      let text = Bool.random(using: &random) ? "{\(inner)}" : inner
      guard let command = try? Command(parsing: Array(text.utf8)) else { continue }
      let verdict = verdict(text, pieces: Int.random(in: 1...5, using: &random))
      // Names that are written with escapes are doubtful, whatever they come to.
      #expect(
        verdict == .method(command.method, session: command.session)
          || (verdict == .doubtful && text.contains("\\")),
        "\(text)")
    }
  }
}
