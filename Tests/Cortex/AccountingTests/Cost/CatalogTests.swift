import LLMProtocols
import Logging
import NIOPosix
import ServiceKit
import TestSupport
import Testing

@testable import Accounting

@Suite struct CatalogTests {
  private static let text = #"""
    {"a,\"}\\": {"mode": "chat", "note": ["{", ","], "max_output_tokens": 7,
       "input_cost_per_token": 1e-06, "output_cost_per_token": 2e-06,
       "input_cost_per_token_above_200k_tokens_flex": 3e-06, "provider_specific_entry": {"fast": 2}},
     "alias": {"alias_of": "a,\"}\\"},
     "negative": {"mode": "chat", "input_cost_per_token": -1, "output_cost_per_token": 0},
     "zero": {"mode": "chat", "input_cost_per_token": 0, "output_cost_per_token": 0.0},
     "router": {"mode": "chat", "input_cost_per_token": 1e-07, "output_cost_per_token": 0},
     "dated": {"mode": "chat", "input_cost_per_token": 1e-06, "output_cost_per_token": 1e-06,
       "cache_read_input_token_cost": 0, "scheduled_pricing": [
         {"effective_at": "1970-01-03", "output_cost_per_token": null},
         {"effective_at": "1970-01-02T01:00:00+01:00", "input_cost_per_token": 3e-06}]},
     "per-query": {"mode": "rerank", "input_cost_per_token": 0, "output_cost_per_token": 0,
       "input_cost_per_query": 0.002},
     "per-image": {"mode": "image_generation", "input_cost_per_token": 0, "output_cost_per_image": 1}}
    """#

  private func read(_ bytes: [UInt8]) throws -> ModelCatalog { try ModelCatalog(parsing: bytes) }

  @Test func anAliasHasThePricesAndLimitsOfItsModel() throws {
    let catalog = try read(Array(Self.text.utf8))
    let prices = try #require(catalog.prices(for: ["unknown", "alias"], at: 0))
    #expect(prices.cost(of: TokenUsage(input: 1_000_000), tier: "fast").description == "2")
    #expect(prices.cost(of: TokenUsage(input: 1_000_000), tier: "flex").description == "3")
    #expect(catalog.facts(for: ["alias"])?.limits == ModelLimits(output: 7))
  }

  @Test(arguments: ["negative", "zero", "router", "per-image", "per-query"])
  func aModelWithoutValidTokenPricesHasNone(name: String) throws {
    #expect(try read(Array(Self.text.utf8)).prices(for: [name], at: 0)?.isComplete != true)
  }

  @Test(
    arguments: [(86_399, "1"), (86_400, "3"), (172_799, "3"), (172_800, nil)] as [(Int64, String?)])
  func scheduledPricesApplyFromTheirTime(time: Int64, cost: String?) throws {
    let prices = try read(Array(Self.text.utf8)).prices(for: ["dated"], at: time)
    var usage = TokenUsage(input: 1_000_000)
    // Its price of 0 for the cache means the input price.
    usage.cachedInput = 500_000
    #expect(prices?.isComplete == (cost != nil))
    if let cost { #expect(prices?.cost(of: usage).description == cost) }
  }

  @Test func everyTruncationIsRejected() {
    let bytes = Array(Self.text.utf8)
    for length in bytes.indices {
      #expect(throws: ConfigurationError.self) { try read(Array(bytes[..<length])) }
    }
  }

  @Test func aDamagedCatalogIsRejectedOrHasBoundedPrices() {
    var random = SeededRandom(seed: 1)
    let original = Array(Self.text.utf8)
    for _ in 0..<Soak.size(2000, soaking: 50_000) {
      var bytes = original
      for _ in 0..<2 {
        bytes[.random(in: bytes.indices, using: &random)] =
          original[.random(in: bytes.indices, using: &random)]
      }
      let prices = (try? read(bytes))?.prices(for: ["alias"], at: 0)
      let cost = prices?.cost(of: TokenUsage(input: 1 << 40, output: 1 << 40), tier: "fast")
      #expect(cost?.billionths ?? 0 <= Tokens.maximumPerRequest)
    }
  }
}
