import JSON
import TestSupport
import Testing

@testable import LLMProtocols

/// Properties that hold for every pair of different APIs.
@Suite struct TranslationPropertyTests {
  private static let pairs = ModelAPI.allCases.flatMap { client in
    ModelAPI.allCases.filter { $0 != client }.map { (client, $0) }
  }

  @Test(arguments: pairs)
  func aStreamKeepsItsContentAndUsage(client: ModelAPI, provider: ModelAPI) throws {
    for seed in 0..<UInt64(Soak.size(20, soaking: 400)) {
      var random = SeededRandom(seed: seed)
      let sent = Self.response(using: &random)
      let output = translated(stream(sent, in: provider), client: client, provider: provider)
      let received = try decoded(output, in: client)
      #expect(received.parts.map(\.kind) == sent.parts.map(\.kind), "seed \(seed)")
      #expect(received.parts.map(\.text.decoded) == sent.parts.map(\.text.decoded), "seed \(seed)")
      #expect(received.stopReason == sent.stopReason, "seed \(seed)")
      #expect(received.usage == sent.usage, "seed \(seed)")
    }
  }

  /// The client gets a complete response or an error event, and never anything malformed.
  @Test(arguments: pairs)
  func aDamagedStreamEndsProperly(client: ModelAPI, provider: ModelAPI) {
    for seed in 0..<UInt64(Soak.size(40, soaking: 2000)) {
      var random = SeededRandom(seed: seed)
      var events = stream(Self.response(using: &random), in: provider)
      let index = Int.random(in: events.indices, using: &random)
      switch seed % 4 {
      case 0: events.remove(at: index)
      case 1: events.swapAt(index, Int.random(in: events.indices, using: &random))
      case 2: events.removeSubrange(index...)
      default: events[index].data.damage(atMost: 1, using: &random)
      }
      do throws(StreamDecodingError) {
        _ = try decoded(translated(events, client: client, provider: provider), in: client)
      } catch .provider {
      } catch {
        Issue.record("seed \(seed): \(error)")
      }
    }
  }

  /// A damaged request gets status 400, or becomes one that the provider's API can express.
  @Test(arguments: pairs)
  func aDamagedRequestIsRefusedOrValid(client: ModelAPI, provider: ModelAPI) throws {
    let messages = try Fixture.bytes("tools", from: "Anthropic")
    let original = client == .messages ? messages : try translate(messages, to: client).body.encoded
    var random = SeededRandom(seed: 3)
    var accepted = 0
    for _ in 0..<Soak.size(150, soaking: 3000) {
      var body = original
      body.damage(atMost: 2, using: &random)
      do {
        let translated = try translate(body, from: client, to: provider).body
        if translated["model"] == nil { continue }
        #expect((try? GenerationRequest(parsing: translated.encoded, as: provider)) != nil)
        accepted += 1
      } catch let error as APIError {
        #expect(error.status == 400)
      }
    }
    #expect(accepted > 0)
  }

  /// Reasoning, text and tool calls, each of them optional.
  private static func response(using random: inout SeededRandom) -> ModelResponse {
    let texts = ["a", "é😀", "\"quoted\" \\\n"]
    var response = ModelResponse()
    for kind in [PartKind.reasoning, .text] where Bool.random(using: &random) {
      response.parts.append(
        .init(kind: kind, text: RawText(texts.randomElement(using: &random) ?? "")))
    }
    for number in 0..<Int.random(in: 0...3, using: &random) {
      response.parts.append(
        .init(
          kind: .toolCall(id: ToolCallID("call_\(number)"), name: "f\(number)"),
          text: RawText(#"{"n":\#(number)}"#)))
      response.stopReason = .toolUse
    }
    if Int.random(in: 0..<4, using: &random) == 0 { response.stopReason = .maximumTokens }
    response.usage = TokenUsage(input: 30, output: 9)
    response.usage?.cachedInput = 20
    response.usage?.reasoning = 4
    return response
  }

  private func context(_ api: ModelAPI) -> ResponseContext {
    ResponseContext(id: "1", created: 7, promptTokens: 5, request: ModelRequest(api: api))
  }

  private func stream(_ response: ModelResponse, in api: ModelAPI) -> [ServerSentEvent] {
    var encoder = api.codec.makeStreamEncoder(for: context(api))
    var output: [ServerSentEvent] = []
    encoder.start(into: &output)
    for part in response.parts {
      let deltas = part.text.decoded.map { ModelEvent.delta(RawText(String($0))) }
      for event in [.partStart(part.kind)] + deltas + [.partEnd(nil)] {
        encoder.encode(event, into: &output)
      }
    }
    encoder.finish(response.stopReason, usage: response.usage ?? TokenUsage(), into: &output)
    return output
  }

  private func translated(
    _ events: [ServerSentEvent], client: ModelAPI, provider: ModelAPI
  ) -> [ServerSentEvent] {
    var translator = Translation(provider: provider, context: context(client))
      .makeStreamTranslator()
    return events.flatMap { translator.events(for: $0.data) } + translator.lastEvents()
  }

  /// Throws unless the stream is complete. Reasoning that is only a signature is left out.
  private func decoded(
    _ stream: [ServerSentEvent], in api: ModelAPI
  ) throws(StreamDecodingError) -> ModelResponse {
    var decoder = api.codec.makeStreamDecoder()
    var events: [ModelEvent] = []
    for event in stream {
      try decoder.decode(event, into: &events)
      guard case .stop = events.last else { continue }
      var response = ModelResponse(events)
      response.parts.removeAll { $0.kind == .reasoning && $0.text.isEmpty }
      return response
    }
    throw .malformed
  }
}
