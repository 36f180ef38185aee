import JSON
import Testing

@testable import ChromeDevTools

@Suite struct CDPMessageTests {
  private func parse(_ text: String) throws(CDPError) -> CDPMessage {
    try CDPMessage(parsing: Array(text.utf8), limits: CDPConfiguration().jsonLimits)
  }

  @Test func commandsAreEncoded() {
    let bytes = CDPMessage.command(
      id: 7, "Page.navigate", ["url": "http://x/\"\n"], session: "S")
    #expect(
      String(decoding: bytes, as: UTF8.self)
        == #"{"id":7,"method":"Page.navigate","params":{"url":"http://x/\"\n"},"sessionId":"S"}"#)
    #expect(
      String(decoding: CDPMessage.command(id: 1, "A.b", nil, session: nil), as: UTF8.self)
        == #"{"id":1,"method":"A.b"}"#)
  }

  @Test func repliesAndEventsAreToldApart() throws {
    guard case .reply(id: 3, .success(let result)) = try parse(#"{"id":3,"result":{"a":1}}"#)
    else {
      Issue.record("no reply")
      return
    }
    #expect(result["a"]?.integer == 1)
    guard
      case .reply(id: 4, .failure(let refusal)) = try parse(
        #"{"id":4,"error":{"code":-32000,"message":"No","data":"why"},"sessionId":"S"}"#)
    else {
      Issue.record("no refusal")
      return
    }
    #expect(refusal == CDPMessage.ErrorReply(code: -32000, message: "No (why)"))
    guard
      case .event(let event) = try parse(
        #"{"method":"Page.loadEventFired","params":{"timestamp":1.5},"sessionId":"S"}"#)
    else {
      Issue.record("no event")
      return
    }
    #expect(event.method == "Page.loadEventFired")
    #expect(event.session == "S")
    #expect(event["timestamp"]?.number == "1.5")
  }

  @Test(
    arguments: [
      "", "{", "[]", "{}", #"{"id":1}"#, #"{"id":"1","result":{}}"#, #"{"method":1}"#,
      #"{"id":1,"id":2,"result":{}}"#, "\u{1}", #"{"result":{}}"#,
    ])
  func otherMessagesAreRejected(_ text: String) {
    #expect(throws: CDPError.self) { try parse(text) }
  }
}
