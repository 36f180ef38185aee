import LLMProtocols
import ServiceKit

/// The contents of the `--prices` file: the operator's own prices, optionally per upstream.
///
/// ```json
/// {"currency": "USD", "prices": [
///   {"model": "gpt-5*", "upstream": "openai", "input": 1.25, "cached_input": 0.125, "output": 10,
///    "service_tiers": {"flex": {"input": 0.625, "output": 5}}}
/// ]}
/// ```
struct PriceTable: Sendable {
  struct Entry: Sendable {
    let model: ModelPattern
    /// `nil` applies to all upstreams.
    let upstream: String?
    let prices: ModelPrices
  }

  static let maximumBytes = 4 << 20

  /// A label for responses. Amounts are never converted.
  let currency: String
  /// Differs between two versions of the file.
  let revision = RandomID()
  /// By upstream. The key `nil` has the entries for all upstreams.
  private let entries: [String?: Entries]

  /// - Parameters:
  ///   - hasCatalog: Whether a catalog supplies the prices that an entry omits.
  ///   - upstreams: The names that an entry's `upstream` can have. Nil allows any.
  init(
    parsing bytes: [UInt8], hasCatalog: Bool = false, upstreams: [String]? = nil
  ) throws(ConfigurationError) {
    var entries: [String?: Entries] = [:]
    currency = try ConfigurationObject.read(bytes, fields: ["currency", "prices"]) { file in
      file.forEach("prices", count: 0...100_000, fields: Self.entryFields) { object, _ in
        guard let entry = Self.entry(object, hasCatalog: hasCatalog) else { return }
        if let name = entry.upstream, let upstreams, !upstreams.contains(name) {
          object.report("upstream", "must be one of \(upstreams.joined(separator: ", "))")
        }
        if !entries[entry.upstream, default: Entries()].add(entry) {
          object.report("an earlier entry has the same model and upstream")
        }
      }
      let currency = file.optional("currency", toBe: ConfiguredName.allowed, ConfiguredName.checked)
      if hasCatalog, let currency, currency != ModelCatalog.currency {
        file.report("currency", "must be \(ModelCatalog.currency), like the model catalog's")
      }
      return currency ?? ModelCatalog.currency
    }
    self.entries = entries
  }

  /// The models of all entries.
  var models: [ModelPattern] { entries.values.flatMap(\.models) }

  /// Returns the entry that applies at an upstream.
  ///
  /// Entries for that upstream come first. Then the upstream's name for the model comes before the
  /// client's, an exact name before a pattern, and a long pattern before a short one. `*` is last.
  ///
  /// - Parameter names: The upstream's and the client's name; empty if the request names no model.
  func entry(for names: [String], at upstream: String) -> Entry? {
    entries[upstream]?.find(names) ?? entries[nil]?.find(names)
  }

  private struct Entries {
    private var byModel: [String: Entry] = [:]
    /// The patterns other than `*`.
    private var patterns: [ModelPattern] = []

    var models: [ModelPattern] { byModel.values.map(\.model) }

    /// Returns false if there is already an entry for the model.
    mutating func add(_ entry: Entry) -> Bool {
      let text = entry.model.text
      if text != "*", text.hasSuffix("*") { patterns.append(entry.model) }
      return byModel.updateValue(entry, forKey: text) == nil
    }

    func find(_ names: [String]) -> Entry? {
      for name in names {
        let longest = patterns.filter { $0.matches(name) }.max { $0.text.count < $1.text.count }
        if let entry = byModel[name] ?? longest.flatMap({ byModel[$0.text] }) { return entry }
      }
      return byModel["*"]
    }
  }

  // MARK: Parsing

  private static let rateFields = ModelPrices.Kind.allCases.map(\.rawValue)
  private static let entryFields =
    ["model", "upstream", "service_tiers", "long_prompts", "regions", "web_search"] + rateFields
  private static let allowedPrice = "\(Money.allowed), without quotes"

  private static func entry(_ object: ConfigurationObject, hasCatalog: Bool) -> Entry? {
    let model = object.required("model", toBe: "a name \(ModelPattern.allowed)", ModelPattern.init)
    var prices = ModelPrices()
    if object.has("service_tiers") {
      object.forEachMember("service_tiers", label: "service tier", fields: rateFields) {
        if ConfiguredName.checked($1) == nil {
          $0.report("its name must be \(ConfiguredName.allowed)")
        }
        prices.rates += rates($0, tier: $1)
      }
    }
    if object.has("long_prompts") {
      object.forEachMember("long_prompts", label: "long prompt", fields: rateFields) {
        let size = Int($1) ?? 0
        if size < 1 { $0.report("its name must be a number of tokens, such as 272000") }
        prices.rates += rates($0, promptAbove: size)
      }
    }
    prices.rates += rates(object, isPartial: hasCatalog)
    prices.webSearch = object.optional("web_search", as: Money.self, toBe: allowedPrice)
    prices.regionFactors =
      object.optional("regions", toBe: "an object of factors from 0.01 to 100") {
        (factors: [String: Double]) in
        factors.values.allSatisfy(ModelCatalog.factors.contains) ? factors : nil
      } ?? [:]
    if prices.regionFactors.keys.contains(where: { ConfiguredName.checked($0) == nil }) {
      object.report("regions", "must have names without whitespace around them")
    }
    let upstream = object.optional("upstream", toBe: ConfiguredName.allowed, ConfiguredName.checked)
    return model.map { Entry(model: $0, upstream: upstream, prices: prices) }
  }

  /// A tier or a long prompt gets a rate for every kind, so that no standard price applies to it.
  private static func rates(
    _ object: ConfigurationObject, tier: String? = nil, promptAbove: Int = 0,
    isPartial: Bool = false
  ) -> [ModelPrices.Rate] {
    var prices: [ModelPrices.Kind: Money] = [:]
    return ModelPrices.Kind.allCases.compactMap { kind in
      if object.has(kind.rawValue) || (kind.fallback == nil && !isPartial) {
        prices[kind] = object.required(kind.rawValue, toBe: allowedPrice) { (price: Money) in price
        }
        if let price = prices[kind], isPerToken(price, of: kind) {
          object.report(
            kind.rawValue,
            "must be the price of a million tokens, not of one as in the model catalog: "
              + "write \(Money(billionths: price.billionths * 1_000_000))")
        }
      } else if tier != nil || promptAbove > 0 {
        prices[kind] = kind.fallback.flatMap { prices[$0] }
      }
      return prices[kind].map { .init(kind: kind, tier: tier, promptAbove: promptAbove, price: $0) }
    }
  }

  /// Whether a price is too low for a million tokens. Cache reads can cost a tenth of the cheapest other tokens.
  private static func isPerToken(_ price: Money, of kind: ModelPrices.Kind) -> Bool {
    let isCacheRead = kind == .cachedInput || kind == .cachedAudioInput
    return price > .zero && price.billionths < (isCacheRead ? 100_000 : 1_000_000)
  }
}
