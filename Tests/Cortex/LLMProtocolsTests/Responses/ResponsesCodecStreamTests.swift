import JSON
import TestSupport
import Testing

@testable import LLMProtocols

@Suite struct ResponsesCodecStreamTests {
  /// A part with its deltas joined.
  private struct Part: Equatable {
    var kind: PartKind
    var text = ""
    var signature: String?

    static func call(_ id: String, _ name: String, _ arguments: String) -> Part {
      Part(kind: .toolCall(id: ToolCallID(id), name: name), text: arguments)
    }
  }

  private static let context = ResponseContext(
    id: "1", created: 2, promptTokens: 3,
    request: ModelRequest(
      api: .responses, model: "m",
      tools: [ToolName("patch", namespace: "files", isCustom: true), .toolSearch].map {
        ModelRequest.Tool(clientName: $0, parameters: [:])
      }))

  // MARK: Towards the client

  @Test func eachItemHasAllItsEvents() throws {
    let events = try encode([
      Part(kind: .reasoning, text: "a", signature: "s"), Part(kind: .text, text: "b"),
      .call("c", "f", "1"),
    ])
    let types = """
      created in_progress
      output_item.added reasoning_summary_part.added reasoning_summary_text.delta
      reasoning_summary_text.done reasoning_summary_part.done output_item.done
      output_item.added content_part.added output_text.delta output_text.done content_part.done
      output_item.done
      output_item.added function_call_arguments.delta function_call_arguments.done output_item.done
      completed
      """
    #expect(
      events.map { $0["type"]?.string }
        == types.split(whereSeparator: \.isWhitespace).map { "response.\($0)" })
    #expect(events.map { $0["sequence_number"]?.integer } == Array(events.indices))
    let done = events.filter { $0["type"] == "response.output_item.done" }.compactMap { $0["item"] }
    #expect(events.last?["response"]?["output"] == .array(done))
    #expect(done.first?["encrypted_content"] == "cortex:thinking:s")
    #expect(done.last?["arguments"] == "1")
  }

  @Test(arguments: [#"{"input":"a\nb"}"#, #"{"patch":"a\nb"}"#, "a\nb"])
  func callsGetTheTypeOfTheClientsTool(arguments: String) throws {
    let events = try encode([
      .call("c", "files__patch", arguments), .call("d", "tool_search", #"{"query":"q"}"#),
    ])
    let expected = #"""
      [{"id":"ctc_1_0","type":"custom_tool_call","call_id":"c","status":"completed",
        "namespace":"files","name":"patch","input":"a\nb"},
       {"id":"tsc_1_1","type":"tool_search_call","call_id":"d","status":"completed",
        "execution":"client","arguments":{"query":"q"}}]
      """#
    #expect(try events.last?["response"]?["output"] == JSONValue(parsing: expected))
    #expect(events.compactMap { $0["delta"] } == ["a\nb"])
  }

  @Test func aFailureIsReportedForTheSDKAndForCodex() throws {
    var encoder = ResponsesStreamEncoder(context: Self.context)
    var output: [ServerSentEvent] = []
    encoder.fail(ErrorObject("No.", type: "invalid_request_error"), into: &output)
    let events = try output.map { try JSONValue(parsing: $0.data) }
    #expect(output.first?.name == "response.created")
    #expect(events.dropLast().last?["error"]?["message"] == "No.")
    #expect(events.last?["response"]?["error"] == ["code": "invalid_prompt", "message": "No."])
  }

  // MARK: From the provider

  /// The order and the fields of llama-server 9222.
  @Test func itemsThatCloseAtTheEndAreStreamedAtOnce() throws {
    let open = #"""
      {"type":"response.output_item.added","item":{"id":"r","type":"reasoning","encrypted_content":""}}
      {"type":"response.reasoning_text.delta","delta":"Hm","item_id":"r"}
      {"type":"response.output_item.added","item":{"id":"m","type":"message"}}
      {"type":"response.output_text.delta","item_id":"m","delta":"Hi"}
      {"type":"response.output_item.added","item":{"call_id":"c","name":"f","type":"function_call"}}
      {"type":"response.function_call_arguments.delta","delta":"{}","item_id":"c"}

      """#
    let close = #"""
      {"type":"response.output_item.done","item":{"id":"r","type":"reasoning","content":[{"text":"Hm"}]}}
      {"type":"response.output_text.done","item_id":"m","text":"Hi"}
      {"type":"response.output_item.done","item":{"id":"m","type":"message","content":[{"text":"Hi"}]}}
      {"type":"response.completed","response":{}}
      """#
    let expected = [
      Part(kind: .reasoning, text: "Hm"), Part(kind: .text, text: "Hi"), .call("c", "f", "{}"),
    ]
    #expect(try parts(decode(open)) == expected)
    #expect(try parts(decode(open + close)) == expected)
    #expect(try decode(open + close).last == .stop(.toolUse))
  }

  @Test(arguments: [
    // Interleaved.
    #"""
    {"type":"response.function_call_arguments.delta","output_index":1,"delta":"["}
    {"type":"response.function_call_arguments.delta","output_index":0,"delta":"{"}
    {"type":"response.function_call_arguments.delta","item_id":"b","delta":"]"}
    {"type":"response.function_call_arguments.delta","item_id":"a","delta":"}"}
    {"type":"response.completed"}
    """#,
    // Arguments only in the last events, and no final response.
    #"""
    {"type":"response.function_call_arguments.done","item_id":"a","arguments":"{}"}
    {"type":"response.output_item.done","item":{"type":"function_call","id":"a"}}
    {"type":"response.output_item.done","item":{"type":"function_call","id":"b","arguments":"[]"}}
    [DONE]
    """#,
    // Arguments only in the final response, which has new IDs and a hosted tool's item.
    #"""
    {"type":"response.output_item.done","item":{"type":"function_call","id":"a","arguments":""}}
    {"type":"response.completed","response":{"output":[{"type":"web_search_call"},\#
    {"type":"function_call","call_id":"x","name":"f","arguments":{}},\#
    {"type":"function_call","call_id":"y","name":"g","arguments":"[]"}]}}
    """#,
  ])
  func parallelCallsArriveOnceAndInOrder(rest: String) throws {
    let added = #"""
      {"type":"response.output_item.added","output_index":0,\#
      "item":{"type":"function_call","id":"a","call_id":"1","name":"f"}}
      {"type":"response.output_item.added","output_index":1,\#
      "item":{"type":"function_call","id":"b","call_id":"2","name":"g"}}

      """#
    let events = try decode(added + rest)
    #expect(parts(events) == [.call("1", "f", "{}"), .call("2", "g", "[]")])
    #expect(events.last == .stop(.toolUse))
  }

  @Test(arguments: [
    #"{"type":"error","message":"No."}"#, #"{"error":{"message":"No."}}"#,
    #"{"type":"response.failed","response":{"error":{"message":"No."}}}"#,
  ])
  func errorsKeepTheirMessage(event: String) throws {
    let error = #expect(throws: StreamDecodingError.self) { try decode(event) }
    guard case .provider(let object) = error else { throw try #require(error) }
    #expect(object.message == "No.")
  }

  @Test func outputBehindAnOpenCallIsBounded() {
    let call = #"{"type":"response.output_item.added","item":{"type":"function_call","name":"f"}}"#
    let text = String(repeating: "x", count: 1 << 20)
    let delta = #"\#n{"type":"response.output_text.delta","delta":"\#(text)"}"#
    #expect(throws: StreamDecodingError.overflow("too much output behind an unfinished tool call"))
    {
      try decode(call + String(repeating: delta, count: 9))
    }
  }

  @Test(arguments: ["{}", #"{"status":"queued","output":[]}"#, #"{"error":"No.","output":[]}"#])
  func aBodyWithoutAResultIsABadGateway(body: String) {
    let error = #expect(throws: APIError.self) { try ResponsesCodec().decodeResponse(json(body)) }
    #expect(error?.status == 502)
  }

  @Test(arguments: [(3, "length"), (4, "stop")])
  func aCompletedResponseAtTheTokenLimitWasCutOff(limit: Int, reason: String) throws {
    var context = Self.context
    context.request = ModelRequest(api: .chat, maximumOutputTokens: limit)
    let translation = Translation(provider: .responses, context: context)
    let response = #"{"status":"completed","output":[],"usage":{"output_tokens":3}}"#
    var translator = translation.makeStreamTranslator()
    var output: [ServerSentEvent] = []
    let event = ServerSentEvent(data: #"{"type":"response.completed","response":\#(response)}"#)
    _ = translator.translate(event, into: &output)
    for body in [try translation.translate(json(response)).0, output.flatMap(\.data)] {
      #expect(text(body).contains(#""finish_reason":"\#(reason)""#))
    }
  }

  // MARK: Properties

  @Test func encodedResponsesDecodeToTheSameParts() throws {
    for seed in 0..<UInt64(Soak.size(100, soaking: 5000)) {
      var random = SeededRandom(seed: seed)
      let sent = randomParts(using: &random)
      let hasCalls = sent.contains { if case .toolCall = $0.kind { true } else { false } }
      var reason: StopReason = sent.contains { $0.kind == .refusal } ? .refusal : .endTurn
      if hasCalls { reason = .toolUse }
      if seed % 3 == 0 { reason = .maximumTokens }
      let expected = sent.map {
        Part(kind: $0.kind, text: $0.text, signature: $0.signature.map { "cortex:thinking:\($0)" })
      }
      let stream = try encode(sent, reason: reason)
      // Each of the forms that repeat the content suffices.
      for omitted in [[], ["delta"], ["delta", "text.done", "part.done", "arguments.done"], ["_"]] {
        let kept = stream.filter { event in
          !omitted.contains { event["type"]?.string?.contains($0) == true }
            && (omitted != ["_"] || event["response"] != nil)
        }
        let events = try decode(kept.map(\.encoded))
        #expect(parts(events) == expected, "seed \(seed) without \(omitted)")
        #expect(events.last == .stop(reason), "seed \(seed)")
        #expect(events.contains(.usage(TokenUsage(input: 5, output: 7))), "seed \(seed)")
      }

      let final = try #require(stream.last?["response"])
      let whole = try ResponsesCodec().decodeResponse(json(text(final.encoded)))
      #expect(
        whole.parts.map {
          Part(kind: $0.kind, text: $0.text.decoded, signature: $0.signature?.value)
        }
          == expected, "seed \(seed)")
      #expect(whole.stopReason == reason, "seed \(seed)")
    }
  }

  @Test func damagedStreamsKeepTheGrammar() throws {
    for seed in 0..<UInt64(Soak.size(300, soaking: 20_000)) {
      var random = SeededRandom(seed: seed)
      var stream = try encode(randomParts(using: &random))
      if seed % 2 == 0 { stream = stream.dropLast().shuffled(using: &random) + stream.suffix(1) }
      let damaged = stream.flatMap { event -> [JSONValue] in
        switch Int.random(in: 0..<8, using: &random) {
        case 0: []
        case 1: [event, event]
        case 2: [event.withRandomDamage(using: &random)]
        default: [event]
        }
      }
      var decoder = ResponsesStreamDecoder()
      var events: [ModelEvent] = []
      for event in damaged {
        if case .stop = events.last { break }
        do { try decoder.decode(ServerSentEvent(data: event.encoded), into: &events) } catch {
          break
        }
      }
      _ = parts(events, "seed \(seed)")
    }
  }

  // MARK: Helpers

  private func randomParts(using random: inout SeededRandom) -> [Part] {
    (0..<Int.random(in: 0...5, using: &random)).map { index in
      let kinds: [PartKind] = [
        .text, .refusal, .reasoning, .toolCall(id: ToolCallID("c\(index)"), name: "f"),
      ]
      let kind = kinds.randomElement(using: &random) ?? .text
      let isSigned = kind == .reasoning && Bool.random(using: &random)
      let length = Int.random(in: (isSigned ? 0 : 1)...4, using: &random)
      let text = String("a\"\\\n é🙂".shuffled(using: &random).prefix(length))
      return Part(kind: kind, text: text, signature: isSigned ? "s\(index)" : nil)
    }
  }

  /// Encodes a stream with one delta per character.
  private func encode(_ parts: [Part], reason: StopReason = .endTurn) throws -> [JSONValue] {
    var encoder = ResponsesStreamEncoder(context: Self.context)
    var output: [ServerSentEvent] = []
    encoder.start(into: &output)
    for part in parts {
      encoder.encode(.partStart(part.kind), into: &output)
      for character in part.text { encoder.encode(.delta(RawText("\(character)")), into: &output) }
      encoder.encode(.partEnd(part.signature.map { .init(.thinking, $0) }), into: &output)
    }
    encoder.finish(reason, usage: TokenUsage(input: 5, output: 7), into: &output)
    return try output.map { try JSONValue(parsing: $0.data) }
  }

  private func decode(_ lines: String) throws -> [ModelEvent] {
    try decode(lines.utf8.split(separator: UInt8(ascii: "\n")).map { Array($0) })
  }

  private func decode(_ stream: [[UInt8]]) throws -> [ModelEvent] {
    var decoder = ResponsesStreamDecoder()
    var events: [ModelEvent] = []
    for data in stream { try decoder.decode(ServerSentEvent(data: data), into: &events) }
    return events
  }

  /// Joins the events into parts, and checks their order.
  private func parts(_ events: [ModelEvent], _ comment: Comment? = nil) -> [Part] {
    var parts: [Part] = []
    var isOpen = false
    for (index, event) in events.enumerated() {
      switch event {
      case .partStart(let kind) where !isOpen:
        parts.append(Part(kind: kind))
        isOpen = true
      case .delta(let text) where isOpen && !text.isEmpty:
        parts[parts.count - 1].text += text.decoded
      case .partEnd(let signature) where isOpen:
        parts[parts.count - 1].signature = signature?.value
        isOpen = false
      case .stop where !isOpen && index == events.count - 1, .usage: break
      default: Issue.record("\(event) is out of order; \(comment?.rawValue ?? "")")
      }
    }
    return parts
  }
}
