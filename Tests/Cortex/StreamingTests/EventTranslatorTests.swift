import LLMProtocols
import Testing

@testable import Streaming

@Suite struct EventTranslatorTests {
  private static func chunk(_ content: String) -> String {
    #"{"id":"c","created":1,"model":"m","choices":[{"index":0,"delta":{"content":"\#(content)"}}]}"#
  }

  private static let usage =
    #"{"id":"c","created":1,"model":"m","choices":[],"usage":{"prompt_tokens":3,"completion_tokens":2}}"#

  private func run(
    _ events: some EventTranslator, _ data: [String]
  ) -> (texts: [String], events: any EventTranslator) {
    var events = events
    var output: [ServerSentEvent] = []
    for text in data {
      let isTaken = events.translate(ServerSentEvent(data: text), into: &output)
      #expect(isTaken)
    }
    return (output.map { String(decoding: $0.data, as: UTF8.self) }, events)
  }

  @Test func countsUsageAndHidesItUnlessRequested() {
    let sent = [Self.chunk("a"), Self.chunk("b"), Self.usage, "[DONE]"]
    let (hidden, events) = run(ChatEventForwarder(hidesUsage: true), sent)
    #expect(hidden == [sent[0], sent[1], sent[3]])
    let reading = events.usage(promptTokens: 100)
    #expect(reading.usage.input == 3 && reading.usage.output == 2 && !reading.isEstimate)
    #expect(events.isFinished)
    let (shown, _) = run(ChatEventForwarder(hidesUsage: false), sent)
    #expect(shown == sent)
  }

  @Test func estimatesMissingUsage() {
    let (_, events) = run(
      ChatEventForwarder(hidesUsage: true), [Self.chunk("a"), Self.chunk("b")])
    let reading = events.usage(promptTokens: 7)
    #expect(reading.isEstimate && reading.usage.input == 7 && reading.usage.output == 2)
  }

  @Test func partialImageCountsAsAnImage() {
    let partialImage = #"{"type":"image_generation.partial_image","b64_json":"AAAA"}"#
    func output(_ endpoint: Endpoint, _ data: [String]) -> Int {
      run(PassthroughEventForwarder(for: endpoint), data).events.usage(promptTokens: 7).usage
        .output
    }
    #expect(output(.images, []) == 0)
    #expect(output(.images, [partialImage]) == MediaEstimate.imageTokens)
    #expect(output(.other, [partialImage, partialImage]) == 2)
    let done = #"{"usage":{"input_tokens":5,"output_tokens":9}}"#
    #expect(output(.images, [partialImage, done]) == 9)
  }

  @Test func rejectsMalformedEvents() {
    var output: [ServerSentEvent] = []
    var chat = ChatEventForwarder(hidesUsage: true)
    var responses = ResponsesEventForwarder()
    for data in ["garbage", "[]", "{", "1"] {
      let isChunk = chat.translate(ServerSentEvent(data: data), into: &output)
      #expect(!isChunk)
      let isResponse = responses.translate(ServerSentEvent(data: data), into: &output)
      #expect(!isResponse)
    }
    #expect(output.isEmpty)
  }

  @Test func detectsAMissingFinalEvent() {
    var output: [ServerSentEvent] = []
    var chat = ChatEventForwarder(hidesUsage: true)
    let isComplete = chat.finish(into: &output)
    #expect(!isComplete)
    chat.fail(.truncatedStream, into: &output)
    #expect(chat.isFinished)
    #expect(output.count == 1)
    #expect(String(decoding: output[0].data, as: UTF8.self).hasPrefix(#"{"error":{"message":"#))
    var other = PassthroughEventForwarder(for: .other)
    let isOtherComplete = other.finish(into: &output)
    #expect(isOtherComplete)
  }

  @Test func responsesErrorHasTheNextSequenceNumber() {
    var events = ResponsesEventForwarder()
    var output: [ServerSentEvent] = []
    let first = #"{"type":"response.created","sequence_number":4}"#
    let isEvent = events.translate(
      ServerSentEvent(name: "response.created", data: first), into: &output)
    #expect(isEvent)
    events.fail(.truncatedStream, into: &output)
    #expect(output.map(\.name) == ["response.created", "error"])
    #expect(String(decoding: output[1].data, as: UTF8.self).contains(#""sequence_number":5"#))
  }

  @Test(arguments: [
    (#""type":"invalid_request_error""#, true), (#""code":"context_length_exceeded""#, true),
    (#""code":"invalid_prompt""#, true), (#""type":"BadRequestError","code":400"#, true),
    (#""type":"invalid_request_error","code":"invalid_api_key""#, false),
    (#""type":"server_error""#, false), (#""type":"invalid_request_error","code":429"#, false),
  ])
  func everyTranslatorDetectsClientErrors(fields: String, isRequest: Bool) {
    let event = ServerSentEvent(data: Array(#"{"type":"error","error":{\#(fields)}}"#.utf8))
    let all: [any EventTranslator] = [
      ChatEventForwarder(hidesUsage: false), ResponsesEventForwarder(),
      MessagesEventForwarder(),
    ]
    for var events in all {
      var output: [ServerSentEvent] = []
      _ = events.translate(event, into: &output)
      #expect(events.failure?.isClientError == isRequest, "\(type(of: events))")
    }
  }

  @Test func aTruncatedMessageIsChargedForWhatArrived() {
    let start =
      #"{"type":"message_start","message":{"model":"m","usage":{"input_tokens":3,"#
      + #""cache_read_input_tokens":20,"output_tokens":1}}}"#
    let delta = #"{"type":"content_block_delta","delta":{"text":"a"}}"#
    var (texts, events) = run(MessagesEventForwarder(), [start, delta, delta])
    #expect(texts == [start, delta, delta])
    let reading = events.usage(promptTokens: 9)
    #expect(reading.usage.input == 23 && reading.usage.output == 2 && reading.isEstimate)
    var output: [ServerSentEvent] = []
    let isComplete = events.finish(into: &output)
    #expect(!isComplete)
    // The client gets only one error event.
    for _ in 1...2 { events.fail(.truncatedStream, into: &output) }
    #expect(output.map(\.name) == ["error"])
    let end = #"{"type":"message_delta","usage":{"output_tokens":5}}"#
    (texts, events) = run(MessagesEventForwarder(), [start, delta, end])
    let final = events.usage(promptTokens: 9)
    #expect(final.usage.input == 23 && final.usage.output == 5 && !final.isEstimate)
  }
}
