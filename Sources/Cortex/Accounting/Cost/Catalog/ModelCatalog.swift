import FoundationEssentials
import JSON
import LLMProtocols
import ServiceKit

/// The prices, limits and capabilities of public models, from LiteLLM's `model_prices_and_context_window.json`
/// (https://docs.litellm.ai/docs/provider_registration/add_model_pricing).
///
/// The table gains fields every week, so unknown ones are ignored.
struct ModelCatalog: Sendable {
  private struct Entry {
    /// Each applies from a Unix time on, in ascending order.
    let prices: [(since: Int64, prices: ModelPrices?)]
    let facts: ModelFacts
  }

  private typealias Fields = [String: JSONNode]

  static let maximumBytes = 32 << 20
  static let currency = "USD"
  /// The values that a factor of prices can have.
  static let factors = 0.01...100

  /// The start of each field with a price per token. A name comes before those that it starts with.
  private static let rateFields: KeyValuePairs<String, ModelPrices.Kind> = [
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

  /// - Throws: If the text is not a JSON object, or has no model with prices.
  init(parsing bytes: [UInt8]) throws(ConfigurationError) {
    let limits = JSONDocument.Limits(bytes: Self.maximumBytes, values: 1 << 22)
    guard let root = try? JSONDocument(parsing: bytes, limits: limits).root else {
      throw ConfigurationError(problems: ["it is not a complete JSON object"])
    }
    for (name, value) in root.members { add(name, value) }
    guard pricedCount > 0 else {
      throw ConfigurationError(problems: ["it has no model with prices in LiteLLM's format"])
    }
  }

  /// Adds a member of the table. It is skipped unless it describes a model.
  private mutating func add(_ name: String, _ node: JSONNode) {
    if let target = node.member("alias_of")?.string { aliases[name] = target }
    guard name != "sample_spec", let mode = node.member("mode")?.string else { return }
    let facts = ModelFacts(node, name: name)
    let prices = Self.schedule(node).map { since, fields in
      var prices = Self.prices(fields, mode: mode)
      prices?.alwaysSearches = ["-search-preview", "-search-api"].contains(where: name.contains)
      prices?.outputLimit = facts.limits.output
      prices?.reasons = facts.reasonsByDefault
      return (since: since, prices: prices)
    }
    if prices.contains(where: { $0.prices?.isComplete == true }) { pricedCount += 1 }
    entries[name] = Entry(prices: prices, facts: facts)
  }

  /// Returns the facts under the first known of `names`. They are inherited as prices are, except
  /// for the limits, which the provider itself can tell.
  func facts(for names: [String]) -> ModelFacts? {
    if let entry = entry(for: names) { return entry.facts }
    var facts = entry(for: names.flatMap(Self.earlierVersions))?.facts
    facts?.limits = ModelLimits()
    return facts
  }

  /// Returns the prices under the first known of `names`.
  ///
  /// Claude Code uses a new minor version of Claude on the day of its release, before any table has
  /// it. So such a version inherits the prices of the one before.
  ///
  /// - Parameter time: Unix seconds.
  func prices(for names: [String], at time: Int64) -> ModelPrices? {
    let own = entry(for: names)
    let entry = own ?? entry(for: names.flatMap(Self.earlierVersions))
    var prices = entry?.prices.last { $0.since <= time }?.prices
    prices?.isInherited = own == nil
    return prices
  }

  /// The names of all models, also without the provider or region before them.
  var modelNames: Set<String> {
    var names = Set(entries.keys).union(aliases.keys)
    for name in names {
      for index in name.indices where name[index] == "/" {
        names.insert(String(name[index...].dropFirst()))
      }
    }
    return names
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

  /// Returns an entry's fields at first, and after each change in its `scheduled_pricing`.
  private static func schedule(_ node: JSONNode) -> [(Int64, Fields)] {
    let changes = (node.member("scheduled_pricing")?.firstElements(64) ?? []).compactMap { change in
      let text = change.member("effective_at")?.string ?? ""
      let timestamp = text.utf8.count == 10 ? text + "T00:00:00Z" : text
      return (try? Date(timestamp, strategy: .iso8601)).map {
        (Int64($0.timeIntervalSince1970), change)
      }
    }
    var fields = Fields()
    return ([(.min, node)] + changes.sorted { $0.0 < $1.0 }).map { since, change in
      for (name, value) in change.members { fields[name] = value.isNull ? nil : value }
      return (since, fields)
    }
  }

  /// Returns nil if a price is invalid.
  ///
  /// The table has 0 for much that is paid for in other ways, so that is no price.
  private static func prices(_ fields: Fields, mode: String) -> ModelPrices? {
    var prices = ModelPrices(rates: mediaRates(fields, mode: mode))
    let tiers = (fields["tiered_pricing"]?.elements ?? []).map { tier in
      let start = tier.member("range")?.elements.first?.number.flatMap { Double($0) }
      return (start: start.flatMap { Int(exactly: $0) } ?? 0, members: tier.members)
    }
    for (start, members) in tiers + [(0, fields.sorted { $0.key < $1.key })] {
      for (name, value) in members where !value.isNull {
        guard let (kind, tier, promptAbove) = rateField(name) else { continue }
        guard let price = amount(value, times: 1e6) else { return nil }
        prices.rates.append(
          .init(kind: kind, tier: tier, promptAbove: max(start, promptAbove), price: price))
      }
    }
    prices.rates.removeAll { $0.price == .zero }
    let isBilledByInput =
      mode == "embedding" || mode == "rerank"
      || mode.hasPrefix("audio_") && fields["input_cost_per_token"] == nil
    if isBilledByInput { prices.rates.append(.init(kind: .output, price: .zero)) }
    for region in ["eu", "us"] {
      prices.regionFactors[region] = factor(
        fields["provider_specific_entry"]?.member(region)
          ?? fields["regional_processing_uplift_multiplier_\(region)"])
    }
    prices.regionFactors["regional"] = factor(fields["regional_endpoint_uplift_multiplier"])
    prices.fastFactor = factor(fields["provider_specific_entry"]?.member("fast"))
    prices.webSearch = amount(
      fields["search_context_cost_per_query"]?.member("search_context_size_medium"))
    return prices
  }

  /// Reads a name such as `input_cost_per_token_above_272k_tokens_priority`.
  private static func rateField(_ name: String) -> (ModelPrices.Kind, String?, Int)? {
    guard let (start, kind) = rateFields.first(where: { name.utf8.starts(with: $0.key.utf8) })
    else {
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
  private static func mediaRates(_ fields: Fields, mode: String) -> [ModelPrices.Rate] {
    func rate(_ kind: ModelPrices.Kind, _ field: String, perToken units: Double = 1)
      -> [ModelPrices.Rate]
    {
      amount(fields[field], times: units * 1e6).map { [.init(kind: kind, price: $0)] } ?? []
    }
    switch (mode, fields["input_cost_per_token"] != nil) {
    case ("image_generation", _):
      return rate(.output, "output_cost_per_image_token")
        + rate(.textOutput, "output_cost_per_token")
    case ("audio_speech", true): return rate(.output, "output_cost_per_audio_token")
    case ("audio_speech", false):
      return rate(.input, "input_cost_per_character", perToken: 4)
    case ("audio_transcription", false):
      return rate(.input, "input_cost_per_second", perToken: 0.1)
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
