import LLMProtocols
import Logging
import NIOPosix
import ServiceKit
import TestSupport
import Testing

@testable import Accounting
@testable import Providers

extension ProviderSet {
  convenience init(named names: String...) throws {
    try self.init(
      names.map { ProviderConfiguration(name: $0, baseURL: "http://host") }, proxies: nil,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: .silent)
  }
}

extension PriceTable {
  init(entries: String) throws { try self.init(parsing: Array(#"{"prices":[\#(entries)]}"#.utf8)) }
}

@Suite struct PriceTests {
  private func rates(_ fields: String) throws -> ModelPrices {
    let table = try PriceTable(entries: #"{"model":"m",\#(fields)}"#)
    return try #require(table.entry(for: ["m"], at: "a")).prices
  }

  @Test(arguments: [
    ("0", "0"), ("2.50", "2.5"), ("1e-05", "0.00001"), ("1.5E+3", "1500"), ("1000000", "1000000"),
    ("0.000000001", "0.000000001"), ("0.1000000000", "0.1"),
  ])
  func amountsAreExact(text: String, canonical: String) {
    #expect(Money(parsing: text)?.description == canonical)
  }

  @Test(arguments: [
    "", "-1", "+1", ".5", "1.", "1.2.3", "1e", "1e1e1", "0.0000000001", "1000000.1", "1e127",
    "1e999",
    "9223372036854775807", "nan", "$5", "５",
  ])
  func otherAmountsAreRejected(text: String) { #expect(Money(parsing: text) == nil) }

  @Test func eachKindOfTokenHasItsPrice() throws {
    var usage = TokenUsage(input: 6_000_000, output: 3_000_000)
    (usage.cachedInput, usage.cacheWrite, usage.longCacheWrite) = (
      2_000_000, 2_000_000, 1_000_000
    )
    (usage.audioInput, usage.reasoning, usage.audioOutput) = (1_000_000, 1_000_000, 1_000_000)
    let all = try rates(
      """
      "input":100,"cached_input":0.0001,"cache_write":10,"cache_write_1h":1,"audio_input":0.1,
      "output":0.01,"reasoning":0.001,"audio_output":300
      """)
    #expect(all.cost(of: usage).description == "411.1112")
    #expect(try rates(#""input":100,"output":1"#).cost(of: usage).description == "603")
  }

  @Test func cachedAudioAndImagesArePricedOnce() throws {
    let usage = try #require(
      TokenUsage.find(
        in: Array(
          """
          {"usage": {"input_tokens": 5000000, "output_tokens": 2000000,
           "input_token_details": {"cached_tokens": 2000000, "audio_tokens": 2000000,
            "image_tokens": 1000000, "cached_tokens_details": {"audio_tokens": 1000000}},
           "output_token_details": {"text_tokens": 1000000}}}
          """.utf8)))
    let prices = try rates(
      """
      "input":100,"cached_input":0.0001,"cached_audio_input":1,"audio_input":0.1,"image_input":0.01,
      "output":0.001,"text_output":10
      """)
    #expect(prices.cost(of: usage).description == "111.1111")
  }

  @Test func inconsistentAndHugeUsageIsBounded() throws {
    var usage = TokenUsage(input: 1_000_000)
    (usage.cachedInput, usage.cacheWrite, usage.reasoning) = (1 << 40, 1 << 40, 1 << 40)
    #expect(try rates(#""input":2,"output":8"#).cost(of: usage).description == "2")
    (usage.input, usage.output, usage.total) = (.max, .max, .max)
    #expect(try rates(#""input":1e6,"output":1e6"#).cost(of: usage).description == "1000")
    var cached = TokenUsage(input: 1)
    cached.cachedInput = 1
    #expect(
      try rates(#""input":1,"cached_input":1e-4,"output":0"#).cost(of: cached).billionths == 1)
  }

  @Test(arguments: [
    (["gpt-4.1"], "a", "gpt-4.1"), (["gpt-4.1-mini"], "a", "gpt-4*"), (["gpt-5"], "a", "gpt-*"),
    (["o3"], "a", "*"), ([], "a", "*"), (["gpt-4.1"], "b", "g*"), (["o3"], "b", "*"),
    (["gpt-5", "gpt-4.1"], "a", "gpt-*"), (["deployment", "gpt-4.1"], "a", "gpt-4.1"),
  ])
  func theMostSpecificEntryApplies(names: [String], upstream: String, pattern: String) throws {
    let entries = [#""*""#, #""gpt-*""#, #""gpt-4.1""#, #""gpt-4*""#, #""g*","upstream":"b""#]
    let table = try PriceTable(
      entries: entries.map { #"{"model":\#($0),"input":1,"output":1}"# }.joined(separator: ","))
    #expect(table.entry(for: names, at: upstream)?.model.text == pattern)
  }

  @Test func aModelCallHasThePriceOfItsUpstream() throws {
    let table = try PriceTable(
      entries: """
        {"model":"m","upstream":"a","input":1,"output":0},
        {"model":"m","upstream":"b","input":10,"output":0}
        """)
    let quote = Quote(
      PriceList(table: table), model: "m", RequestCost(promptTokens: 0),
      providers: try ProviderSet(named: "a", "b", "c").all, needsPrice: false)
    var record = UsageRecord(endpoint: .chat, model: "m", user: "u", start: .zero, promptTokens: 0)
    let total = TokenUsage(input: 4_000_000)
    #expect(quote.charge(for: total, record)?.amount.description == "40")
    record.provider = "a"
    #expect(quote.charge(for: total, record)?.amount.description == "4")
    record.provider = "c"
    #expect(quote.charge(for: total, record) == nil)
  }

  @Test(arguments: [
    (#"{"model":"m","input":1}"#, #"entry 1: "output" is missing"#),
    (#"{"model":"m","input":"1","output":1}"#, #"entry 1: "input" must be a number"#),
    (
      #"{"model":"m","input":4e-6,"output":2}"#, #"entry 1: "input" must be the price of a million"#
    ),
    (
      #"{"model":"m","input":1,"output":6e-4}"#,
      #"entry 1: "output" must be the price of a million"#
    ),
    (#"{"model":"m,n","input":1,"output":1}"#, #"entry 1: "model" must be a name"#),
    (#"{"model":"m ","input":1,"output":1}"#, #"entry 1: "model" must be a name"#),
    (#"{"model":"*m","input":1,"output":1}"#, #"entry 1: "model" must be a name"#),
    (#"{"model":"m","input":1,"input":1}"#, #"entry 1: "input" appears twice"#),
    (#"{"model":"m","cached":1}"#, #"entry 1: "cached" is unknown; allowed: model,"#),
    (#"{"model":"m","service_tiers":{"flex":1}}"#, #"entry 1: service tier "flex": it must be"#),
    (
      #"{"model":"m","long_prompts":{"x":{"input":1,"output":1}}}"#,
      #"entry 1: long prompt "x": its"#
    ),
    (#"{"model":"m","input":1,"output":1,"regions":{"us":0}}"#, #"entry 1: "regions" must be"#),
    (#"{"model":"m","input":1,"output":1},{"model":"m","input":2,"output":2}"#, "entry 2: an earl"),
  ])
  func errorsNameTheEntryAndField(entries: String, message: String) {
    let error = #expect(throws: ConfigurationError.self) { try PriceTable(entries: entries) }
    #expect(error?.description.hasPrefix(message) == true)
  }
}
