import LLMProtocols
import Testing

@Suite struct ServerSentEventParserTests {
  private func elements(
    _ text: String, limits: ServerSentEventParser.Limits = .init()
  ) throws -> [ServerSentElement] {
    var parser = ServerSentEventParser(limits: limits)
    return try parser.parse(Array(text.utf8))
  }

  private func events(_ text: String) throws -> [ServerSentEvent] {
    try elements(text).compactMap { if case .event(let event) = $0 { event } else { nil } }
  }

  // The examples of the standard.

  @Test func dataLinesAreJoinedByLineFeeds() throws {
    #expect(
      try events("data: YHOO\ndata: +2\ndata: 10\n\n") == [ServerSentEvent(data: "YHOO\n+2\n10")])
  }

  @Test func commentsFieldsAndUnfinishedEvents() throws {
    let text = """
      : test stream

      data: first event
      id: 1

      data:second event
      id

      data:  third event

      """
    #expect(
      try events(text) == [
        ServerSentEvent(data: "first event", id: "1"),
        ServerSentEvent(data: "second event", id: ""),
      ])
  }

  @Test func emptyDataMakesAnEventAndNoDataMakesNone() throws {
    #expect(
      try events("data\n\ndata\ndata\n\ndata:\n\nevent: x\n\n") == [
        ServerSentEvent(data: ""), ServerSentEvent(data: "\n"), ServerSentEvent(data: ""),
      ])
  }

  @Test func oneSpaceAfterTheColonIsSkipped() throws {
    #expect(
      try events("data:test\n\ndata: test\n\ndata:  test\n\n").map(\.data)
        == ["test", "test", " test"].map { Array($0.utf8) })
  }

  // The rest of the grammar.

  @Test(arguments: ["\n", "\r", "\r\n"])
  func acceptsAnyLineEnding(end: String) throws {
    let text = ["event: a", "data: 1", "data: 2", "", "data: 3", "", ""].joined(separator: end)
    #expect(
      try events(text) == [ServerSentEvent(name: "a", data: "1\n2"), ServerSentEvent(data: "3")])
  }

  @Test func aCarriageReturnCompletesAnEventWithoutWaitingForMore() throws {
    var parser = ServerSentEventParser()
    #expect(try parser.parse(Array("data: x\r\r".utf8)) == [.event(ServerSentEvent(data: "x"))])
    #expect(try parser.parse([UInt8(ascii: "\n")]).isEmpty)
    let next = try parser.parse(Array("data: y\n\n".utf8))
    #expect(next == [.event(ServerSentEvent(data: "y"))])
  }

  @Test func oneByteOrderMarkIsSkipped() throws {
    #expect(try events("\u{FEFF}data: x\n\n") == [ServerSentEvent(data: "x")])
    #expect(try events("\u{FEFF}\u{FEFF}data: x\n\n").isEmpty)
    var parser = ServerSentEventParser()
    let partOfAMark: [UInt8] = [0xEF, 0xBB] + Array("\n: c\n\ndata: x\n\n".utf8)
    #expect(try parser.parse(partOfAMark) == [.event(ServerSentEvent(data: "x"))])
  }

  @Test func anIDStaysUntilTheNextAndHasNoNUL() throws {
    let text = "id: 7\ndata: a\n\ndata: b\n\nid: 8\0\ndata: c\n\nid: 9\n\ndata: d\n\n"
    #expect(try events(text).map(\.id) == ["7", "7", "7", "9"])
  }

  @Test func anIDCountsOnlyWithACompleteEvent() throws {
    var parser = ServerSentEventParser()
    _ = try parser.parse(Array("id: 1\ndata: a\n\nid: 2\ndata: b\n".utf8))
    #expect(parser.lastEventID == "1")
    #expect(parser.bufferedBytes > 0)
    _ = try parser.parse(Array("\n".utf8))
    #expect(parser.lastEventID == "2")
    #expect(parser.bufferedBytes == 0)
  }

  @Test func retryIsANumber() throws {
    let text = "retry: 2500\nretry: 1s\nretry: -1\nretry:\nretry: 99999999999999999999\n"
    #expect(try elements(text) == [.retry(milliseconds: 2500)])
  }

  @Test func unknownFieldsAndNamesWithSpacesAreIgnored() throws {
    #expect(try events("foo: 1\nData: 2\n data: 3\ndata : 4\n\n").isEmpty)
  }

  @Test func commentsAreIgnored() throws {
    #expect(try elements(": hi\n:data: y\n:\ndata: x\n\n") == [.event(ServerSentEvent(data: "x"))])
  }

  // Limits.

  @Test func linesAreBoundedWhetherWholeOrInPieces() throws {
    let limits = ServerSentEventParser.Limits(lineBytes: 10, eventBytes: 100)
    #expect(try elements("data: 1234\n\n", limits: limits).count == 1)
    #expect(throws: ServerSentEventError.lineTooLong(limit: 10)) {
      try elements("data: 12345\n\n", limits: limits)
    }
    var parser = ServerSentEventParser(limits: limits)
    for byte in Array("data: 1234".utf8) { _ = try parser.parse([byte]) }
    #expect(throws: ServerSentEventError.lineTooLong(limit: 10)) { try parser.parse([0x35]) }
  }

  @Test func eventsAreBounded() throws {
    let limits = ServerSentEventParser.Limits(lineBytes: 100, eventBytes: 10)
    let fits = String(repeating: "data: 1234\n", count: 2) + "\n"
    #expect(try elements(fits + fits, limits: limits).count == 2)
    #expect(throws: ServerSentEventError.eventTooLong(limit: 10)) {
      try elements("data: 1234\ndata: 1234\nevent: x\n", limits: limits)
    }
  }

  @Test func commentsAreNotBuffered() throws {
    var parser = ServerSentEventParser(limits: .init(lineBytes: 10, eventBytes: 10))
    _ = try parser.parse(Array(":".utf8))
    for _ in 0..<1000 { _ = try parser.parse(Array("keep-alive ".utf8)) }
    #expect(parser.bufferedBytes == 0)
    let end = try parser.parse(Array("\ndata: x\n\n".utf8))
    #expect(end == [.event(ServerSentEvent(data: "x"))])
  }
}
