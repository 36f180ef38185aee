import NIOCore
import NIOHTTP1
import Testing

@testable import WebSocket

@Suite struct WebSocketHandshakeTests {
  private static let key = "dGhlIHNhbXBsZSBub25jZQ=="
  private static let good = [
    "HTTP/1.1 101 Switching Protocols", "upgrade: WebSocket", "connection: keep-alive, Upgrade",
    "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=",
  ]

  private func receive(
    _ text: String, _ configuration: WebSocketConfiguration = .init(), isEnd: Bool = false
  ) throws(WebSocketFault) -> (outcome: WebSocketHandshake.Outcome, rest: String) {
    var handshake = WebSocketHandshake(key: Self.key, configuration)
    var buffer = ByteBuffer()
    var outcome = WebSocketHandshake.Outcome.needsMore
    // Byte by byte: where it is cut must not matter.
    for byte in text.utf8 {
      buffer.writeInteger(byte)
      guard case .needsMore = outcome else { continue }
      outcome = try handshake.receive(&buffer)
    }
    if case .needsMore = outcome, isEnd { outcome = try handshake.receive(&buffer, isEnd: true) }
    return (outcome, String(buffer: buffer))
  }

  private func answer(_ lines: [String]) -> String { lines.joined(separator: "\r\n") + "\r\n\r\n" }

  @Test func anAnswerOpensAndLeavesTheFirstFrames() throws {
    let interim = answer(["HTTP/1.1 103 Early Hints", "Link: </x>"])
    let (outcome, rest) = try receive(interim + answer(Self.good) + "frames")
    guard case .accepted(subprotocol: nil) = outcome else {
      Issue.record("\(outcome)")
      return
    }
    #expect(rest == "frames")
  }

  @Test func aRefusalIsReadWithItsBody() throws {
    let head = ["HTTP/1.1 429 Too Many Requests", "Retry-After: 3"]
    let whole = try receive(answer(head + ["Content-Length: 5"]) + "busy!")
    let ended = try receive(answer(head) + "busy!", isEnd: true)
    for outcome in [whole.outcome, ended.outcome] {
      guard case .refused(let refusal) = outcome else {
        Issue.record("\(outcome)")
        return
      }
      #expect(refusal.status == 429)
      #expect(refusal.headers.first(name: "retry-after") == "3")
      #expect(refusal.body == "busy!")
    }
    // Of a long one, no more is waited for than is kept.
    let long = String(repeating: "x", count: 2 << 10)
    guard case .refused = try receive(answer(head + ["Content-Length: 9999999"]) + long).outcome
    else {
      Issue.record("waits for all of the body")
      return
    }
  }

  @Test(
    arguments: [
      ["220 mail.test ESMTP"],
      ["HTTP/1.0 101 Switching Protocols"] + good.dropFirst(),
      ["HTTP/1.1 abc"],
      good + ["no colon"],
      good + [" folded: line"],
      good + ["Sec-WebSocket-Extensions: permessage-deflate"],
      good + ["Sec-WebSocket-Protocol: unasked"],
      good.dropLast() + ["Sec-WebSocket-Accept: AAAA"],
      Array(good.dropLast()),
      [good[0], good[1], good[3]],
      [good[0], good[2], good[3]],
      good + ["X: " + String(repeating: "x", count: 20_000)],
    ])
  func whatIsNoAnswerFails(_ lines: [String]) {
    #expect(throws: WebSocketFault.self) { try receive(answer(lines)) }
  }

  @Test func anAnswerWithoutEndFails() {
    #expect(throws: WebSocketFault.self) {
      try receive(String(repeating: answer(["HTTP/1.1 102 Processing"]), count: 100))
    }
    #expect(throws: WebSocketFault.self) { try receive(String(repeating: "x", count: 20_000)) }
  }

  @Test func headersThatWouldBreakTheRequestAreRefused() {
    for (name, value) in [
      ("X", "a\r\nY: b"), ("X Y", "a"), ("", "a"), ("Upgrade", "h2c"), ("sec-websocket-key", "a"),
    ] {
      var configuration = WebSocketConfiguration()
      configuration.headers.add(name: name, value: value)
      #expect(configuration.fault != nil)
    }
    var configuration = WebSocketConfiguration()
    configuration.subprotocols = ["a, b"]
    #expect(configuration.fault != nil)
    configuration.subprotocols = ["a"]
    configuration.headers.add(name: "Host", value: "other")
    #expect(configuration.fault == nil)
    let request = String(
      buffer: WebSocketHandshake(configuration).request(
        to: WebSocketURL(host: "h", target: "/t?u"), headers: configuration.headers))
    #expect(request.hasPrefix("GET /t?u HTTP/1.1\r\n"))
    #expect(request.split(separator: "Host: ").count == 2)
  }
}
