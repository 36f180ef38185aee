import JSON
import LLMProtocols
import TestSupport
import Testing

@testable import Accounting

/// What an estimate knows about the prompt cache and about hidden reasoning.
@Suite struct EstimateTests {
  private let clock = ManualTime(.seconds(1_000_000))

  /// A conversation whose messages have 10,000 tokens each.
  private func cost(_ letters: String, system: String = "") throws -> RequestCost {
    let messages = letters.map { #"{"content": "\#(String(repeating: $0, count: 40_000))"}"# }
    let text = #"{"messages": [\#(messages.joined(separator: ","))], "system": "\#(system)"}"#
    return RequestCost(
      promptTokens: 10_000 * letters.count, body: try JSONDocument(parsing: Array(text.utf8)).root)
  }

  private func history(after letters: String) throws -> PromptHistory {
    let history = PromptHistory(time: clock)
    history.record(history.prompt(of: try cost(letters), account: "ada", model: "m"))
    return history
  }

  @Test(arguments: [("abc", 3), ("abcd", 3), ("abx", 2), ("ab", 2), ("xbc", 0)])
  func onlyACommonStartIsCached(letters: String, common: Int) throws {
    let prompt = try history(after: "abc").prompt(of: cost(letters), account: "ada", model: "m")
    #expect((10_000 * common - 1100...10_000 * common).contains(prompt.cachedTokens))
  }

  @Test(arguments: ["中", #"\u4e2d"#])
  func theCachedPartDoesNotDependOnEscapes(letter: String) throws {
    let message = #"{"content": "\#(String(repeating: letter, count: 20_000))"}"#
    let history = PromptHistory(time: clock)
    let cached = try [message, "\(message),\(message)"].map { messages in
      let body = try JSONDocument(parsing: Array(#"{"messages": [\#(messages)]}"#.utf8)).root
      let tokens = TokenEstimate.prompt(messages: body.member("messages"))
      let prompt = history.prompt(
        of: RequestCost(promptTokens: tokens, body: body), account: "ada", model: "m")
      history.record(prompt)
      return prompt.cachedTokens
    }
    #expect(cached[0] == 0)
    #expect((13_900...15_010).contains(cached[1]))
  }

  @Test func anotherAccountModelOrSystemPromptHasNoCache() throws {
    let history = try history(after: "a")
    for (account, model, system) in [("bob", "m", ""), ("ada", "n", ""), ("ada", "m", "new")] {
      let prompt = history.prompt(of: try cost("a", system: system), account: account, model: model)
      #expect(prompt.cachedTokens == 0)
    }
  }

  @Test(arguments: [(299, true), (600, false)])
  func aPromptIsForgottenWithTheProvidersCache(seconds: Int, isCached: Bool) throws {
    let history = try history(after: "a")
    clock.advance(by: .seconds(seconds))
    let prompt = history.prompt(of: try cost("a"), account: "ada", model: "m")
    #expect((prompt.cachedTokens > 0) == isCached)
  }

  /// A stream that began `seconds` ago, and that its client has left.
  private func call(_ fields: String, seconds: Int) throws -> UsageRecord {
    var record = UsageRecord(
      endpoint: .chat, model: "m", user: "ada", start: .zero, promptTokens: 0)
    let body = try JSONDocument(parsing: Array(#"{"stream": true\#(fields)}"#.utf8)).root
    let plan = try #require(GenerationPlan(body, api: .chat))
    record.plan = plan
    record.isAbandoned = true
    clock.advance(by: plan.start + .seconds(seconds) - clock.now)
    return record
  }

  private func output(_ rates: ReasoningRates, _ call: UsageRecord, byDefault: Bool? = nil) -> Int {
    var usage = TokenUsage(output: 1)
    rates.addHidden(to: &usage, of: call, byDefault: byDefault)
    return usage.output
  }

  @Test(
    arguments: [
      ("", nil, 1), ("", true, 1000), (#","reasoning_effort": "none""#, true, 1),
      (#","reasoning_effort": "low""#, false, 1000),
      (#","thinking": {"type": "disabled"}"#, true, 1000),
      (#","max_tokens": 70"#, true, 70), (#","max_output_tokens": 1"#, true, 1000),
      (#","n": 3"#, true, 3000),
    ] as [(String, Bool?, Int)])
  func hiddenReasoningFollowsWhatWasSent(fields: String, byDefault: Bool?, tokens: Int) throws {
    let rates = ReasoningRates(time: clock)
    #expect(output(rates, try call(fields, seconds: 10), byDefault: byDefault) == tokens)
  }

  @Test func hiddenReasoningFollowsTheMeasuredRate() throws {
    let rates = ReasoningRates(time: clock)
    for (fields, tokens, seconds, expected) in [
      ("", 50_000, 25, 19_900...20_000), (#","n": 128"#, 1 << 20, 1, 19_900...20_000),
      ("", 1, 600, 500...500),
    ] {
      var usage = TokenUsage(output: tokens)
      usage.reasoning = tokens
      for _ in 0..<100 { rates.record(usage, of: try call(fields, seconds: seconds)) }
      #expect(expected.contains(output(rates, try call("", seconds: 10))))
    }
  }

  @Test func aDamagedWAVHeaderGivesABoundedEstimate() {
    var random = SeededRandom(seed: 1)
    let format: [UInt8] = [
      16, 0, 0, 0, 1, 0, 2, 0, 0x44, 0xAC, 0, 0, 0x10, 0xB1, 2, 0, 4, 0, 16, 0,
    ]
    let header = Array("RIFF....WAVEJUNK".utf8) + [1, 0, 0, 0, 0, 0] + "fmt ".utf8 + format
    #expect(MediaEstimate.inputAudioTokens(bytes: 176_400 * 120, start: header[...]) == 1200)
    for _ in 0..<Soak.size(500, soaking: 50_000) {
      var bytes = header
      for _ in 0..<3 {
        bytes[.random(in: bytes.indices, using: &random)] = .random(in: 0...255, using: &random)
      }
      let start = bytes.prefix(.random(in: 30...bytes.count, using: &random))
      #expect(MediaEstimate.inputAudioTokens(bytes: 768_000, start: start) >= 10)
    }
  }
}
