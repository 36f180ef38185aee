import JSON
import LLMProtocols
import TestSupport
import Testing

@Suite struct ChunkTests {
  private func chunk(_ data: String) throws -> ChatCompletionChunk {
    guard case .chunk(let chunk) = try ChatStreamPayload(parsing: bytes(data)) else {
      throw APIError.internal()
    }
    return chunk
  }

  private static let first =
    #"{"id":"c1","object":"chat.completion.chunk","created":7,"model":"m","service_tier":"flex","#
    + #""choices":[{"index":0,"delta":{"role":"assistant","content":""},"logprobs":null,"#
    + #""finish_reason":null}],"usage":null,"obfuscation":"x1"}"#
  private static let last =
    #"{"id":"c1","object":"chat.completion.chunk","created":7,"model":"m","choices":[],"#
    + #""usage":{"prompt_tokens":9,"completion_tokens":3,"total_tokens":12,"#
    + #""prompt_tokens_details":{"cached_tokens":4,"audio_tokens":1},"#
    + #""completion_tokens_details":{"reasoning_tokens":2}}}"#

  @Test func readsAChunk() throws {
    let chunk = try chunk(Self.first)
    #expect(chunk.id == "c1")
    #expect(chunk.model == "m")
    #expect(chunk.created == 7)
    #expect(chunk.serviceTier == "flex")
    #expect(chunk.usage == nil)
    #expect(chunk.hasUsageMember)
    #expect(chunk.choices.count == 1)
    #expect(chunk.choices[0].finishReason == nil)
    #expect(chunk.choices[0].delta?.member("role")?.string == "assistant")
  }

  @Test func readsUsage() throws {
    let usage = try #require(try chunk(Self.last).usage)
    #expect(usage.input == 9)
    #expect(usage.output == 3)
    #expect(usage.total == 12)
    #expect(usage.cachedInput == 4)
    #expect(usage.audioInput == 1)
    #expect(usage.reasoning == 2)
  }

  @Test func distinguishesDoneAndErrorsFromChunks() throws {
    guard case .done = try ChatStreamPayload(parsing: bytes("[DONE]")) else {
      Issue.record("not the end")
      return
    }
    let payload = try ChatStreamPayload(
      parsing: bytes(#"{"error":{"message":"slow down","type":"tokens","code":"rate_limit"}}"#))
    guard case .error(let error) = payload else {
      Issue.record("not an error")
      return
    }
    #expect(error == ErrorObject("slow down", type: "tokens", code: "rate_limit"))
    #expect(throws: JSONError.self) { try ChatStreamPayload(parsing: bytes("{")) }
    #expect(throws: JSONError.self) { try ChatStreamPayload(parsing: bytes("7")) }
  }

  @Test func hidesUsageThatTheClientDidNotAskFor() throws {
    var rewriter = ChunkRewriter(hidesUsage: true)
    let first = rewriter.rewrite(try chunk(Self.first), data: bytes(Self.first))
    #expect(first.map(text) == Self.first.replacing(#","usage":null"#, with: ""))
    #expect(rewriter.rewrite(try chunk(Self.last), data: bytes(Self.last)) == nil)
    // Some providers put the usage into the chunk with the reason.
    let both = #"{"usage":{"prompt_tokens":1},"id":"c1","choices":[{"index":0,"delta":{}}]}"#
    #expect(
      rewriter.rewrite(try chunk(both), data: bytes(both)).map(text)
        == #"{"id":"c1","choices":[{"index":0,"delta":{}}]}"#)
  }

  @Test func forwardsUnchangedChunksVerbatim() throws {
    let spaced = " " + Self.first.replacing(":", with: " : ")
    for data in [spaced, Self.first, Self.last] {
      var rewriter = ChunkRewriter(hidesUsage: false)
      #expect(rewriter.rewrite(try chunk(data), data: bytes(data)) == bytes(data))
    }
  }

  @Test func eachChoiceHasItsRoleOnce() throws {
    var rewriter = ChunkRewriter(hidesUsage: false)
    for (index, keepsRole) in [(0, true), (0, false), (1, true), (1, false), (0, false)] {
      let data = #"{"choices":[{"index":\#(index),"delta":{"role":"assistant","content":"a"}}]}"#
      let expected = keepsRole ? data : data.replacing(#""role":"assistant","#, with: "")
      #expect(rewriter.rewrite(try chunk(data), data: bytes(data)).map(text) == expected)
    }
  }

  @Test func allChunksShareOneID() throws {
    var rewriter = ChunkRewriter(hidesUsage: false)
    let azure = #"{"id":"","created":0,"model":"","choices":[],"prompt_filter_results":[]}"#
    let one = #"{"id":"a","created":1,"model":"x","choices":[]}"#
    let two = #"{"id":"b","created":2,"model":"x","choices":[]}"#
    #expect(
      rewriter.rewrite(try chunk(azure), data: bytes(azure)).map(text)
        == azure)
    for data in [one, two] {
      #expect(
        rewriter.rewrite(try chunk(data), data: bytes(data)).map(text)
          == #"{"id":"a","created":1,"model":"x","choices":[]}"#)
    }
  }

  @Test func encodedChunksRoundTrip() throws {
    let encoder = ChunkEncoder(id: "c", model: "m", created: 5, includesUsage: true)
    let role = try chunk(text(encoder.role()))
    #expect(role.hasUsageMember)
    #expect(role.usage == nil)
    #expect(role.choices[0].delta?.member("content")?.string == "")
    let content = try chunk(text(encoder.content("a\"\n")))
    #expect(content.choices[0].delta?.member("content")?.string == "a\"\n")
    let last = encoder.delta(finishReason: "stop") { _ in }
    #expect(try chunk(text(last)).choices[0].finishReason == "stop")
    let usage = TokenUsage(input: 3, output: 4)
    #expect(try chunk(text(encoder.usage(usage))).usage == usage)
    #expect(try chunk(text(encoder.usage(usage))).choices.isEmpty)
    let silent = ChunkEncoder(id: "c", model: "m", created: 5, includesUsage: false)
    #expect(try !chunk(text(silent.role())).hasUsageMember)
  }

  @Test func corruptInputNeverCrashes() {
    var random = SeededRandom(seed: 4)
    var read = 0
    for _ in 0..<Soak.size(500, soaking: 3000) {
      var data = bytes(Bool.random(using: &random) ? Self.first : Self.last)
      data.damage(atMost: 3, using: &random)
      guard case .chunk(let chunk)? = try? ChatStreamPayload(parsing: data) else { continue }
      read += 1
      var rewriter = ChunkRewriter(hidesUsage: true)
      var accumulator = CompletionAccumulator()
      var meter = UsageMeter()
      meter.observe(chunk)
      _ = meter.reading(promptTokens: 1)
      if let rewritten = rewriter.rewrite(chunk, data: data) {
        #expect((try? JSONDocument(parsing: rewritten)) != nil)
      }
      if (try? accumulator.add(chunk)) != nil {
        #expect((try? JSONDocument(parsing: accumulator.encoded)) != nil)
      }
    }
    #expect(read > 0)
  }
}
