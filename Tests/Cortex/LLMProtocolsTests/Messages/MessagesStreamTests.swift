import JSON
import Testing

@testable import LLMProtocols

@Suite struct MessagesStreamTests {
  private func translator(limits: PartQueue.Limits = .init()) -> StreamTranslator {
    StreamTranslator(ChatStreamDecoder(limits: limits), for: .messagesFromChat())
  }

  private func chunk(_ delta: String, finish: String = "null", extra: String = "") -> String {
    #"{"id":"c","choices":[{"index":0,"delta":\#(delta),"finish_reason":\#(finish)\#(extra)}]}"#
  }

  private func call(_ index: Int, _ arguments: String, name: String? = nil) -> String {
    let identity = name.map { #""id":"id_\#($0)","# } ?? ""
    let function = name.map { #""name":"\#($0)","# } ?? ""
    return chunk(
      #"{"tool_calls":[{"index":\#(index),\#(identity)"function":{\#(function)"arguments":"\#(arguments)"}}]}"#
    )
  }

  /// Summarizes the events that each payload produces.
  private func words(
    _ payloads: [String], _ translator: inout StreamTranslator
  ) throws -> [[String]] {
    try payloads.map { payload in
      let events = translator.events(for: bytes(payload))
      return try events.map { event in
        let value = try JSONValue(parsing: event.data)
        let index = value["index"]?.integer.map { "\($0)" } ?? ""
        switch event.name {
        case "content_block_start": return "start" + index
        case "content_block_stop": return "stop" + index
        case "content_block_delta":
          let delta = value["delta"]
          return index + (delta?["text"]?.string ?? delta?["partial_json"]?.string ?? "?")
        case "message_delta": return value["delta"]?["stop_reason"]?.string ?? "?"
        default: return event.name
        }
      }
    }
  }

  @Test func deltasAreForwardedImmediately() throws {
    var translator = translator()
    let words = try words(
      [
        chunk(#"{"role":"assistant","content":""}"#), chunk(#"{"content":"a"}"#),
        chunk(#"{"content":"b"}"#), call(0, "", name: "f"), call(0, "{"), call(0, "}"),
        call(1, "", name: "g"), call(1, "{}"), chunk("{}", finish: #""tool_calls""#),
        #"{"choices":[],"usage":{"prompt_tokens":1,"completion_tokens":1}}"#, "[DONE]",
      ], &translator)
    #expect(
      words == [
        ["message_start"], ["start0", "0a"], ["0b"], ["stop0", "start1"], ["1{"], ["1}"],
        ["stop1", "start2"], ["2{}"], [], ["stop2", "tool_use", "message_stop"], [],
      ])
    #expect(translator.isFinished)
    #expect(translator.lastEvents().isEmpty)
  }

  @Test func interleavedCallIsQueued() throws {
    var translator = translator()
    let words = try words(
      [
        call(0, "{", name: "f"), call(1, "{", name: "g"), chunk(#"{"content":"t"}"#), call(1, "}"),
        call(0, "}"), call(0, " "), chunk(#"{"content":"u"}"#), chunk("{}", finish: #""stop""#),
        "[DONE]",
      ], &translator)
    #expect(
      words == [
        ["message_start", "start0", "0{"], [], [], [],
        ["0}", "stop0", "start1", "1{}", "stop1", "start2", "2t"], [], ["2u"], [],
        ["stop2", "tool_use", "message_stop"],
      ])
  }

  @Test func aCallOpensWhenItsNameIsKnown() throws {
    var translator = translator()
    let words = try words(
      [call(0, "{"), call(0, "}", name: "f"), call(1, "{}"), "[DONE]"],
      &translator)
    // The second one never gets a name.
    #expect(
      words == [
        ["message_start"], ["start0", "0{}"], [], ["stop0", "tool_use", "message_stop"],
      ])
  }

  @Test func callsWithoutIndexAreToldApartByID() throws {
    var translator = translator()
    let words = try words(
      [
        chunk(#"{"tool_calls":[{"id":"a","function":{"name":"f","arguments":"{"}}]}"#),
        chunk(#"{"tool_calls":[{"function":{"arguments":"}"}}]}"#),
        chunk(#"{"tool_calls":[{"id":"b","function":{"name":"g","arguments":"{}"}}]}"#),
      ], &translator)
    #expect(words == [["message_start", "start0", "0{"], ["0}"], ["stop0", "start1", "1{}"]])
  }

  @Test func callsWithTheSameIndexAreToldApartByIDAndName() throws {
    var translator = translator()
    let words = try words(
      [
        call(0, "{}", name: "f"), call(0, "{", name: "g"),
        // A new ID in every delta does not start a new call.
        chunk(#"{"tool_calls":[{"index":0,"id":"new","function":{"arguments":"}"}}]}"#),
        call(0, "{}", name: "h"), call(1, "{}", name: "i"),
      ], &translator)
    #expect(
      words == [
        ["message_start", "start0", "0{}"], ["stop0", "start1", "1{"], ["1}"],
        ["stop1", "start2", "2{}"], ["stop2", "start3", "3{}"],
      ])
  }

  @Test func namesAreBoundedToo() throws {
    var translator = translator(limits: .init(waitingBytes: 100))
    let long = String(repeating: "n", count: 101)
    #expect(
      try words([call(0, "{", name: "f"), call(1, "", name: long)], &translator).last == ["error"])
  }

  @Test func reportsTheMatchedStopSequence() throws {
    var translator = translator()
    let words = try words(
      [chunk("{}", finish: #""stop""#, extra: #","stop_reason":"END""#), "[DONE]"], &translator)
    #expect(words == [["message_start"], ["stop_sequence", "message_stop"]])
  }

  @Test(arguments: [#"{"error":{"message":"no"}}"#, "[DONE]", "garbage"])
  func aStreamThatBeginsBadlyHasOnlyAnError(first: String) throws {
    var translator = translator()
    #expect(try words([first, chunk(#"{"content":"a"}"#)], &translator) == [["error"], []])
  }

  @Test(arguments: [#""""#, #""tool_calls""#])
  func anEarlyFinishReasonLosesNothing(reason: String) throws {
    var translator = translator()
    let words = try words(
      [chunk(#"{"content":"a"}"#, finish: reason), call(0, "{}", name: "f"), "[DONE]"], &translator)
    #expect(
      words == [
        ["message_start", "start0", "0a"], ["stop0", "start1", "1{}"],
        ["stop1", "tool_use", "message_stop"],
      ])
  }

  @Test func bufferSizeAndBlockCountAreBounded() throws {
    var waiting = translator(limits: .init(waitingBytes: 100))
    let long = String(repeating: "a", count: 101)
    #expect(
      try words([call(0, "{", name: "f"), call(1, long, name: "g"), "[DONE]"], &waiting)
        == [["message_start", "start0", "0{"], ["error"], []])
    var blocks = translator(limits: .init(parts: 2))
    #expect(
      try words(
        [call(0, "{}", name: "f"), call(1, "{}", name: "g"), call(2, "", name: "h")], &blocks
      )
      .last == ["error"])
  }

  @Test func refusalsStopWithTheirReason() throws {
    var translator = translator()
    let words = try words(
      [chunk(#"{"refusal":"I can't."}"#), chunk("{}", finish: #""stop""#), "[DONE]"], &translator)
    #expect(
      words == [
        ["message_start", "start0", "0I can't."], [], ["stop0", "refusal", "message_stop"],
      ])
  }
}
