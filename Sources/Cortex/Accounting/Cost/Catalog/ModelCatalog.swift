import JSON
import LLMProtocols

/// The prices and limits of public models, from LiteLLM's `model_prices_and_context_window.json`
/// (https://docs.litellm.ai/docs/provider_registration/add_model_pricing).
///
/// The table gains fields every week, so unknown ones are ignored.
struct ModelCatalog: Sendable {
  private struct Entry {
    let prices: ModelPrices?
    let limits: ModelLimits
  }

  static let currency = "USD"
  /// The values that a factor of prices can have.
  static let factors = 0.01...100

  /// The start of each field with a price per token. A name comes before those that it starts with.
  private static let fields: KeyValuePairs<String, ModelPrices.Kind> = [
    "input_cost_per_token": .input, "output_cost_per_token": .output,
    "output_cost_per_reasoning_token": .reasoning, "cache_read_input_token_cost": .cachedInput,
    "cache_creation_input_token_cost_above_1hr": .longCacheWrite,
    "cache_creation_input_token_cost_above_12hr": .longCacheWrite,
    "cache_creation_input_token_cost": .cacheWrite, "input_cost_per_audio_token": .audioInput,
    "cache_read_input_audio_token_cost": .cachedAudioInput,
    "input_cost_per_image_token": .imageInput, "output_cost_per_audio_token": .audioOutput,
  ]

  private var entries: [String: Entry] = [:]
  private var aliases: [String: String] = [:]
  /// The number of models that have prices.
  private(set) var pricedCount = 0

  /// Adds a member of the table. It is skipped unless it describes a model.
  mutating func add(_ name: String, _ node: JSONNode) {
    if let target = node.member("alias_of")?.string { aliases[name] = target }
    guard name != "sample_spec", let mode = node.member("mode")?.string else { return }
    var prices = Self.prices(node, mode: mode)
    prices?.alwaysSearches = ["-search-preview", "-search-api"].contains(where: name.contains)
    let limits = ModelLimits(node)
    prices?.outputLimit = limits.output
    if prices != nil { pricedCount += 1 }
    entries[name] = Entry(prices: prices, limits: limits)
  }

  /// - Parameter names: The names that a model may have in the table; the first known one counts.
  func limits(for names: [String]) -> ModelLimits? { entry(for: names)?.limits }

  /// Returns the prices under the first known of `names`.
  ///
  /// Claude Code uses a new minor version of Claude on the day of its release, before any table has
  /// it. So such a version inherits the prices of the one before.
  func prices(for names: [String]) -> ModelPrices? {
    if let entry = entry(for: names) { return entry.prices }
    var prices = entry(for: names.flatMap(Self.earlierVersions))?.prices
    prices?.isInherited = true
    return prices
  }

  private func entry(for names: [String]) -> Entry? {
    for name in names {
      if let entry = entries[name] ?? aliases[name].flatMap({ entries[$0] }) { return entry }
    }
    return nil
  }

  /// For `claude-opus-5-2`, returns `claude-opus-5-1` and `claude-opus-5`.
  private static func earlierVersions(of name: String) -> [String] {
    guard name.utf8.count <= 256, name.containsBytes(of: "claude-") else { return [] }
    let words = name.split(separator: "-", omittingEmptySubsequences: false)
    guard words.count >= 4, words[words.count - 4].hasSuffix("claude"),
      let minor = UInt8(words[words.count - 1]), minor > 0, UInt8(words[words.count - 2]) != nil
    else { return [] }
    let major = words.dropLast().joined(separator: "-")
    return (1..<minor).reversed().map { "\(major)-\($0)" } + [major]
  }

  // MARK: Prices

  /// Returns nil if a price is invalid, or the model is not priced by tokens.
  private static func prices(_ node: JSONNode, mode: String) -> ModelPrices? {
    var prices = ModelPrices(rates: mediaRates(node, mode: mode))
    for (name, value) in node.members where !value.isNull {
      if let (kind, tier, promptAbove) = rateField(name) {
        guard let price = amount(value, times: 1e6) else { return nil }
        prices.rates.append(.init(kind: kind, tier: tier, promptAbove: promptAbove, price: price))
      } else if name.hasPrefix("regional_processing_uplift_multiplier_") {
        prices.regionFactors[String(name.suffix(2))] = factor(value)
      }
    }
    if mode == "embedding" { prices.rates.append(.init(kind: .output, price: .zero)) }
    let specific = node.member("provider_specific_entry")
    prices.fastFactor = factor(specific?.member("fast"))
    if let factor = factor(specific?.member("us")) { prices.regionFactors["us"] = factor }
    prices.regionFactors["regional"] = factor(node.member("regional_endpoint_uplift_multiplier"))
    prices.webSearch = amount(
      node.member("search_context_cost_per_query")?.member("search_context_size_medium"))
    // A model that is priced by queries or images can have the price 0 for its tokens.
    let hasOtherUnit =
      prices.isFree
      && node.members.contains { $0.contains("cost") && amount($1, times: 1e6) != .zero }
    return prices.isComplete && !hasOtherUnit ? prices : nil
  }

  /// Reads a name such as `input_cost_per_token_above_272k_tokens_priority`.
  private static func rateField(_ name: String) -> (ModelPrices.Kind, String?, Int)? {
    guard let (start, kind) = fields.first(where: { name.utf8.starts(with: $0.key.utf8) }) else {
      return nil
    }
    var words = name.dropFirst(start.utf8.count).split(separator: "_")[...]
    var promptAbove = 0
    if words.count >= 3, words[0] == "above", let thousands = UInt16(words[1].dropLast()) {
      promptAbove = 1000 * Int(thousands)
      words.removeFirst(3)
    }
    // Batches and decisions are other endpoints, not tiers.
    guard words.count <= 1, words.first != "batches", words.first != "decisions" else { return nil }
    return (kind, words.first.map(String.init), promptAbove)
  }

  /// Models for images and audio rarely say what their tokens are, and some report none. Prices per
  /// second or character are converted with the ratios of ``UsageEstimator``.
  private static func mediaRates(_ node: JSONNode, mode: String) -> [ModelPrices.Rate] {
    func rate(_ kind: ModelPrices.Kind, _ field: String, perToken units: Double = 1)
      -> [ModelPrices.Rate]
    {
      amount(node.member(field), times: units * 1e6).map { [.init(kind: kind, price: $0)] } ?? []
    }
    let freeOutput = [ModelPrices.Rate(kind: .output, price: .zero)]
    switch (mode, node.member("input_cost_per_token") != nil) {
    case ("image_generation", _):
      return rate(.output, "output_cost_per_image_token")
        + rate(.textOutput, "output_cost_per_token")
    case ("audio_speech", true): return rate(.output, "output_cost_per_audio_token")
    case ("audio_speech", false):
      return rate(.input, "input_cost_per_character", perToken: 4) + freeOutput
    case ("audio_transcription", false):
      return rate(.input, "input_cost_per_second", perToken: 0.1) + freeOutput
    default: return []
    }
  }

  private static func amount(_ node: JSONNode?, times count: Double = 1) -> Money? {
    node?.number.flatMap { Double($0) }.flatMap { Money(rounding: $0 * count) }
  }

  private static func factor(_ node: JSONNode?) -> Double? {
    node?.number.flatMap { Double($0) }.flatMap { factors.contains($0) ? $0 : nil }
  }
}
