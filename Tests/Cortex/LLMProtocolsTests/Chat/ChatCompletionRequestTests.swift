import JSON
import LLMProtocols
import Testing

@Suite struct ChatCompletionRequestTests {
  static let recorded = [
    "plain", "stream", "stream-usage", "stream-options", "tools", "image", "structured",
    "unknown-fields",
  ]

  @Test(arguments: recorded)
  func forwardsUnchangedExceptForUsage(name: String) throws {
    let sent = try Fixture.bytes(name)
    let request = try GenerationRequest(parsing: sent, as: .chat)
    let body = try request.forwardedBody().bytes
    switch name {
    case "stream":
      #expect(text(body) == text(sent.dropLast()) + #","stream_options":{"include_usage":true}}"#)
    case "stream-options":
      let added = #"{"include_obfuscation":false,"include_usage":true}"#
      #expect(
        text(body)
          == text(sent).replacing(#"{"include_obfuscation":false}"#, with: added))
    default: #expect(body == sent)
    }
  }

  @Test func parsesRoutingFields() throws {
    let request = try ChatCompletionRequest(parsing: Fixture.bytes("tools"))
    #expect(request.model == "gpt-5")
    #expect(!request.isStreaming)
    #expect(PriceVariant(request.root).serviceTier == "flex")
    #expect(request.messages.elements.count == 4)
    #expect(request.tools?.elements.count == 1)
    #expect(request.choiceCount == 1)
    let options = try ChatCompletionRequest(parsing: Fixture.bytes("stream-options"))
    #expect(options.isStreaming)
    #expect(!options.includesUsage)
    #expect(options.choiceCount == 2)
    #expect(try ChatCompletionRequest(parsing: Fixture.bytes("stream-usage")).includesUsage)
  }

  @Test func changesTheModelInItsPlace() throws {
    let sent = #"{ "model" : "a", "x": 1e2, "service_tier":"flex" , "messages":[] }"#
    let request = try GenerationRequest(parsing: bytes(sent), as: .chat)
    let body = try request.forwardedBody(model: "b\"").bytes
    #expect(
      text(body) == #"{ "model" : "b\"", "x": 1e2, "service_tier":"flex" , "messages":[] }"#)
  }

  @Test func addsAModelWhereTheClientLeftItOut() throws {
    let request = try GenerationRequest(parsing: bytes(#"{"messages":[]}"#), as: .chat)
    #expect(request.model == nil)
    #expect(try text(request.forwardedBody(model: "m").bytes) == #"{"messages":[],"model":"m"}"#)
  }

  @Test func nullCountsAsNotGiven() throws {
    let request = try ChatCompletionRequest(
      parsing: bytes(
        #"{"messages":[],"stream":null,"n":null,"tools":null,"stream_options":null,"model":null}"#))
    #expect(!request.isStreaming)
    #expect(request.choiceCount == 1)
    #expect(request.tools == nil)
    let streaming = try GenerationRequest(
      parsing: bytes(#"{"messages":[],"stream":true,"stream_options":null}"#), as: .chat)
    #expect(
      try text(streaming.forwardedBody().bytes)
        == #"{"messages":[],"stream":true,"stream_options":{"include_usage":true}}"#)
  }

  @Test(arguments: [
    ("[]", nil, "object"),
    ("{}", "messages", "required"),
    (#"{"messages":{}}"#, "messages", "array"),
    (#"{"messages":[],"model":1}"#, "model", "string"),
    (#"{"messages":[],"stream":"yes"}"#, "stream", "true or false"),
    (#"{"messages":[],"n":0}"#, "n", "1 to 128"),
    (#"{"messages":[],"n":129}"#, "n", "1 to 128"),
    (#"{"messages":[],"n":1.5}"#, "n", "whole number"),
    (#"{"messages":[],"stream_options":[]}"#, "stream_options", "object"),
    (#"{"messages":[],"stream_options":{"include_usage":1}}"#, "include_usage", "true or false"),
    (#"{"messages":[],"tools":{}}"#, "tools", "array"),
    (#"{"messages":[],"model":"a","model":"b"}"#, "model", "twice"),
    (#"{"messages":[1}"#, nil, "at byte 14"),
  ])
  func namesTheFieldThatIsWrong(body: String, param: String?, part: String) {
    let error = #expect(throws: APIError.self) {
      try ChatCompletionRequest(parsing: bytes(body))
    }
    #expect(error?.status == 400)
    #expect(error?.error.param == param)
    #expect(error?.error.message.contains(part) == true)
    #expect(error?.error.type == "invalid_request_error")
  }

  @Test func sizeNestingAndCountsAreBounded() throws {
    let limits = RequestLimits(json: .init(bytes: 100), messages: 2, tools: 1)
    let long = bytes(#"{"messages":[],"x":""# + String(repeating: "a", count: 100) + "\"}")
    let tooLong = #expect(throws: APIError.self) {
      try ChatCompletionRequest(parsing: long, limits: limits)
    }
    #expect(tooLong?.status == 413)
    let deep = String(repeating: "[", count: 10_000) + String(repeating: "]", count: 10_000)
    let tooDeep = #expect(throws: APIError.self) {
      try ChatCompletionRequest(parsing: bytes(#"{"messages":"# + deep + "}"))
    }
    #expect(tooDeep?.status == 400)
    #expect(tooDeep?.error.message.contains("nested") == true)
    let messages = #expect(throws: APIError.self) {
      try ChatCompletionRequest(parsing: bytes(#"{"messages":[1,2,3]}"#), limits: limits)
    }
    #expect(messages?.error.param == "messages")
    let tools = #expect(throws: APIError.self) {
      try ChatCompletionRequest(
        parsing: bytes(#"{"messages":[],"tools":[1,2]}"#), limits: limits)
    }
    #expect(tools?.error.param == "tools")
  }

  @Test func invalidUTF8IsRefusedWithItsPlace() {
    let body = bytes(#"{"messages":[],"model":""#) + [0xFF] + bytes("\"}")
    let error = #expect(throws: APIError.self) { try ChatCompletionRequest(parsing: body) }
    #expect(error?.error.message.contains("UTF-8 (at byte 24)") == true)
  }

  @Test func anImageIsNotCountedByItsBytes() throws {
    let small = try ChatCompletionRequest(parsing: Fixture.bytes("image")).estimatedPromptTokens
    #expect((1000...1100).contains(small))
    let plain = try ChatCompletionRequest(parsing: Fixture.bytes("plain")).estimatedPromptTokens
    #expect((10...40).contains(plain))
  }
}

@Suite struct ResponsesRequestTests {
  @Test func forwardsUnchanged() throws {
    let sent = try Fixture.bytes("responses")
    let request = try GenerationRequest(parsing: sent, as: .responses)
    #expect(try request.forwardedBody().bytes == sent)
    #expect(request.model == "gpt-5")
    #expect(request.isStreaming)
    #expect(!request.isBackground)
    #expect(PriceVariant(request.root).serviceTier == "flex")
    let changed = try request.forwardedBody(model: "other").bytes
    #expect(
      text(changed)
        == text(sent).replacing("gpt-5", with: "other"))
  }
}
