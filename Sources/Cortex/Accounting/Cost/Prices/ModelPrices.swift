import LLMProtocols

/// What one model costs at one upstream, for each kind of token, tier and size of prompt.
struct ModelPrices: Sendable {
  /// The raw values are the fields of the prices file.
  enum Kind: String, CaseIterable, Sendable {
    case input, output, reasoning
    case cachedInput = "cached_input"
    case cacheWrite = "cache_write"
    case longCacheWrite = "cache_write_1h"
    case audioInput = "audio_input"
    case cachedAudioInput = "cached_audio_input"
    case imageInput = "image_input"
    case audioOutput = "audio_output"
    case textOutput = "text_output"

    /// The kind whose price applies if this one has none.
    var fallback: Kind? {
      switch self {
      case .input, .output: nil
      case .cachedInput, .cacheWrite, .audioInput, .imageInput: .input
      case .longCacheWrite: .cacheWrite
      case .cachedAudioInput: .cachedInput
      case .reasoning, .audioOutput, .textOutput: .output
      }
    }
  }

  /// The price of one million tokens.
  struct Rate: Sendable {
    let kind: Kind
    /// Nil for the standard tier.
    var tier: String?
    /// It applies to all tokens of a call whose prompt is longer than this.
    var promptAbove = 0
    let price: Money
  }

  private static let million: Int128 = 1_000_000

  /// Of two rates for the same case, the first applies.
  var rates: [Rate] = []
  /// The price of one search.
  var webSearch: Money?
  /// Whether every call searches, without reporting that.
  var alwaysSearches = false
  /// What multiplies the standard rates in the tier `fast`, unless that has rates.
  var fastFactor: Double?
  /// What multiplies all rates in a region.
  var regionFactors: [String: Double] = [:]
  /// The most tokens that one call can generate, if that is known.
  var outputLimit: Int?
  /// Whether the model reasons without being asked to; nil if that is unknown.
  var reasons: Bool?
  /// Whether these are the prices of an earlier version of the model.
  var isInherited = false

  /// Whether every kind of token has a price.
  var isComplete: Bool { listed(.input, nil, 0) != nil && listed(.output, nil, 0) != nil }

  var isFree: Bool {
    isComplete && webSearch ?? .zero == .zero && rates.allSatisfy { $0.price == .zero }
  }

  /// Returns these prices, with those of `base` for each case that they leave open. A model that
  /// these make free stays so.
  func overriding(_ base: ModelPrices?) -> ModelPrices {
    guard var merged = base, !isFree else { return self }
    merged.rates = rates + merged.rates
    merged.webSearch = webSearch ?? merged.webSearch
    merged.regionFactors.merge(regionFactors) { $1 }
    merged.isInherited = merged.isInherited && !isComplete
    return merged
  }

  /// Whether a tier has a price, or is known to cost no more than the standard one.
  func covers(tier: String?) -> Bool {
    guard let tier, tier != PriceVariant.standardTier, tier != "flex" else { return true }
    return ratedName(of: tier) != nil || (tier == "fast" && fastFactor != nil) || isFree
  }

  func covers(region: String?) -> Bool { region.map { regionFactors[$0] != nil || isFree } ?? true }

  /// Returns the cost of one model call, rounded up to a billionth, and at most what a store charges
  /// for one request. A tier or region without a price costs as much as the standard one.
  ///
  /// Each token is priced once, even if the provider's details add up to more than its counts.
  func cost(of usage: TokenUsage, tier: String? = nil, region: String? = nil) -> Money {
    let ratedTier = tier.flatMap(ratedName)
    // Some servers report only a total.
    let input = max(usage.input, usage.total - usage.output)
    let threshold = rates.reduce(0) { $1.promptAbove < input ? max($0, $1.promptAbove) : $0 }

    // Distributes `tokens` over the kinds in order. Counts are below 2^63 and prices below 2^50.
    func sum(_ tokens: Int, _ counts: KeyValuePairs<Kind, Int>) -> Int128 {
      var rest = tokens
      var sum: Int128 = 0
      for (kind, reported) in counts where reported > 0 {
        let count = min(reported, rest)
        rest -= count
        sum += Int128(count) * Int128(price(kind, ratedTier, threshold).billionths)
      }
      return sum
    }
    let cachedAudio = min(usage.cachedAudioInput, usage.cachedInput)
    let longWrite = min(usage.longCacheWrite, usage.cacheWrite)
    let prompt = sum(
      input,
      [
        .cachedAudioInput: cachedAudio, .cachedInput: usage.cachedInput - cachedAudio,
        .longCacheWrite: longWrite, .cacheWrite: usage.cacheWrite - longWrite,
        .audioInput: usage.audioInput, .imageInput: usage.imageInput, .input: input,
      ])
    let output = sum(
      usage.output,
      [
        .reasoning: usage.reasoning, .audioOutput: usage.audioOutput,
        .textOutput: usage.textOutput, .output: usage.output,
      ])

    var factor = region.flatMap { regionFactors[$0] } ?? 1
    if tier == "fast", ratedTier == nil { factor *= fastFactor ?? 1 }
    let tokens = Tokens.clamped(Int(clamping: (prompt + output + Self.million - 1) / Self.million))
    return Money(billionths: Tokens.clamped(Int((Double(tokens) * factor).rounded())))
  }

  /// Returns the fees for the searches of one request.
  func searchCost(of usage: TokenUsage) -> Money {
    let count = min(max(usage.webSearches, alwaysSearches ? 1 : 0), 1000)
    return Money(billionths: count * (webSearch?.billionths ?? 0))
  }

  /// OpenAI has renamed `priority` to `fast`, and reports either.
  private func ratedName(of tier: String) -> String? {
    if rates.contains(where: { $0.tier == tier }) { return tier }
    return tier == "fast" ? ratedName(of: "priority") : nil
  }

  /// A long prompt never costs less per token than a short one of its tier.
  private func price(_ kind: Kind, _ tier: String?, _ threshold: Int) -> Money {
    let short = listed(kind, tier, 0) ?? listed(kind, nil, 0)
    let long = threshold == 0 ? nil : listed(kind, tier, threshold) ?? listed(kind, nil, threshold)
    if let known = long ?? short { return max(known, short ?? .zero) }
    return kind.fallback.map { price($0, tier, threshold) } ?? .zero
  }

  private func listed(_ kind: Kind, _ tier: String?, _ threshold: Int) -> Money? {
    rates.first { $0.kind == kind && $0.promptAbove == threshold && $0.tier == tier }?.price
  }
}
