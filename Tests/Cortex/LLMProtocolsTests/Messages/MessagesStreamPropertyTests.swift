import JSON
import LLMProtocols
import TestSupport
import Testing

/// Generated provider streams, split anywhere, translate to valid streams with the same content.
@Suite struct MessagesStreamPropertyTests {
  @Test func generatedStreamsKeepTheGrammarAndTheirContent() throws {
    for seed in 0..<UInt64(Soak.size(80, soaking: 400)) {
      let upstream = UpstreamStream(seed: seed)
      var random = SeededRandom(seed: seed &+ 1_000_000)
      let checker = try translate(upstream.bytes(), using: &random)
      switch upstream.ending {
      case .cut:
        #expect(checker.error?["type"] == "api_error", "seed \(seed)")
      case .error:
        #expect(checker.error?["type"] == "overloaded_error", "seed \(seed)")
        #expect(checker.error?["message"] == "Overloaded", "seed \(seed)")
      default:
        #expect(checker.isComplete, "seed \(seed)")
        #expect(normalized(checker.blocks) == normalized(upstream.blocks), "seed \(seed)")
        #expect(checker.stopReason == upstream.stopReason, "seed \(seed)")
        if let usage = upstream.usage {
          #expect(checker.usage?["input_tokens"]?.integer == usage.input, "seed \(seed)")
          #expect(checker.usage?["output_tokens"]?.integer == usage.output, "seed \(seed)")
        } else {
          #expect(checker.usage?["input_tokens"] == 50, "seed \(seed)")
        }
      }
    }
  }

  /// The accumulated stream equals the non-streaming response.
  @Test func streamMatchesTheNonStreamingResponse() throws {
    for seed in 0..<UInt64(Soak.size(80, soaking: 400)) {
      let upstream = UpstreamStream(seed: seed)
      guard upstream.ending == .usageChunk || upstream.ending == .usageWithReason else { continue }
      var random = SeededRandom(seed: seed)
      let checker = try translate(upstream.bytes(), using: &random)
      var accumulator = CompletionAccumulator()
      for chunk in upstream.chunks {
        guard case .chunk(let chunk) = try ChatStreamPayload(parsing: bytes(chunk)) else {
          continue
        }
        try accumulator.add(chunk)
      }
      let message = try Self.translation.response(to: accumulator.encoded)
      let content = try #require(message["content"]?.array)
      for type in ["text", "thinking"] {
        let streamed = checker.blocks.filter { $0.type == type }.map(\.text).joined()
        let whole = content.compactMap { $0[type]?.string }.joined()
        // A non-streaming response puts the refusal last.
        #expect(streamed.sorted() == whole.sorted(), "seed \(seed)")
      }
      let calls = content.filter { $0["type"] == "tool_use" }
      let streamed = checker.blocks.filter { $0.type == "tool_use" }
      #expect(calls.compactMap { $0["id"]?.string } == streamed.map(\.id), "seed \(seed)")
      #expect(
        try calls.map { $0["input"] } == streamed.map { try JSONValue(parsing: $0.text) },
        "seed \(seed)")
      #expect(message["stop_reason"]?.string == checker.stopReason, "seed \(seed)")
      #expect(message["usage"] == checker.usage, "seed \(seed)")
    }
  }

  @Test func corruptInputNeverBreaksTheGrammar() throws {
    for seed in 0..<UInt64(Soak.size(80, soaking: 400)) {
      var random = SeededRandom(seed: seed)
      var stream = UpstreamStream(seed: seed).bytes()
      stream.damage(atMost: 5, using: &random)
      let checker = try translate(stream, using: &random)
      #expect(checker.isComplete || checker.error != nil, "seed \(seed)")
    }
  }

  private static let translation = Translation.messagesFromChat(thinking: true)

  /// Empty arguments become an empty object, and white space around an object may get lost.
  private func normalized(
    _ blocks: [MessagesStreamChecker.Block]
  ) -> [MessagesStreamChecker.Block] {
    blocks.map { block in
      var block = block
      guard block.type == "tool_use" else { return block }
      while block.text.last == " " { block.text.removeLast() }
      while block.text.first == " " { block.text.removeFirst() }
      if block.text.isEmpty { block.text = "{}" }
      return block
    }
  }

  /// Translates the provider's bytes in random pieces, as the server does.
  private func translate(
    _ stream: [UInt8], using random: inout SeededRandom
  ) throws -> MessagesStreamChecker {
    var parser = ServerSentEventParser()
    var translator = Self.translation.makeStreamTranslator()
    var output: [UInt8] = []
    var rest = stream[...]
    while !rest.isEmpty {
      let piece = rest.prefix(Int.random(in: 1...200, using: &random))
      rest = rest.dropFirst(piece.count)
      for case .event(let event) in try parser.parse(piece) {
        append(translator.events(for: event.data), to: &output)
      }
    }
    append(translator.lastEvents(), to: &output)
    #expect(translator.isFinished)
    var checker = MessagesStreamChecker()
    var reader = ServerSentEventParser()
    for case .event(let event) in try reader.parse(output) {
      try checker.take(name: event.name, data: event.data)
    }
    return checker
  }

  private func append(_ events: [ServerSentEvent], to output: inout [UInt8]) {
    for event in events { ServerSentEventEncoder.append(event, to: &output) }
  }
}
