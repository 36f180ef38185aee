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
     "per-query": {"mode": "rerank", "input_cost_per_token": 0, "output_cost_per_token": 0,
       "input_cost_per_query": 0.002},
     "per-image": {"mode": "image_generation", "input_cost_per_token": 0, "output_cost_per_image": 1}}
    """#

  private func read(_ bytes: [UInt8], pieceLength: Int = .max) throws -> ModelCatalog {
    var reader = CatalogReader()
    for start in stride(from: 0, to: bytes.count, by: pieceLength) {
      try reader.add(bytes[start...].prefix(pieceLength))
    }
    return try reader.finish()
  }

  @Test(arguments: [1, 2, 7, 4096]) func anySplitGivesTheSameCatalog(pieceLength: Int) throws {
    let catalog = try read(Array(Self.text.utf8), pieceLength: pieceLength)
    let prices = try #require(catalog.prices(for: ["unknown", "alias"]))
    #expect(prices.cost(of: TokenUsage(input: 1_000_000), tier: "fast").description == "2")
    #expect(prices.cost(of: TokenUsage(input: 1_000_000), tier: "flex").description == "3")
    #expect(catalog.limits(for: ["alias"]) == ModelLimits(output: 7))
  }

  @Test(arguments: ["negative", "per-image", "per-query"])
  func aModelWithoutValidTokenPricesHasNone(name: String) throws {
    #expect(try read(Array(Self.text.utf8)).prices(for: [name]) == nil)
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
      let prices = (try? read(bytes))?.prices(for: ["alias"])
      let cost = prices?.cost(of: TokenUsage(input: 1 << 40, output: 1 << 40), tier: "fast")
      #expect(cost?.billionths ?? 0 <= Tokens.maximumPerRequest)
    }
  }

  @Test func anEndlessEntryIsRejected() {
    let bytes = Array(#"{"a": ""#.utf8) + [UInt8](repeating: 0x20, count: 2 << 20)
    let error = #expect(throws: ConfigurationError.self) { try read(bytes, pieceLength: 4096) }
    #expect(error?.description.hasPrefix("it is larger") == true)
  }
}
