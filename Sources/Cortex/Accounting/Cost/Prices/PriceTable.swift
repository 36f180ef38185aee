import LLMProtocols
import ServiceKit

/// The contents of the `--prices` file: what each model costs, optionally per upstream.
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
    let standard: Rates
    let tiers: [String: Rates]

    func rates(tier: String?) -> Rates { tier.flatMap { tiers[$0] } ?? standard }
  }

  static let maximumBytes = 4 << 20

  /// A label for responses. Amounts are never converted.
  let currency: String
  /// By upstream. The key `nil` has the entries for all upstreams.
  private let entries: [String?: Entries]

  init(parsing bytes: [UInt8]) throws(ConfigurationError) {
    var entries: [String?: Entries] = [:]
    currency = try ConfigurationObject.read(bytes, fields: ["currency", "prices"]) { file in
      file.forEach("prices", count: 0...100_000, fields: Self.entryFields) { object, _ in
        guard let entry = Self.entry(object) else { return }
        if !entries[entry.upstream, default: Entries()].add(entry) {
          object.report("an earlier entry has the same model and upstream")
        }
      }
      return file.optional("currency", toBe: Self.allowedName, Self.name) ?? "USD"
    }
    self.entries = entries
  }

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

  private static let rateFields = Rates.Kind.allCases.map(\.rawValue)
  private static let entryFields = ["model", "upstream", "service_tiers"] + rateFields
  private static let allowedName = "a string of 1 to 256 bytes"

  private static func entry(_ object: ConfigurationObject) -> Entry? {
    let model = object.required("model", toBe: "a name with at most one *, at its end") {
      (text: String) in name(text).flatMap(ModelPattern.init)
    }
    var tiers: [String: Rates] = [:]
    if object.has("service_tiers") {
      object.forEachMember("service_tiers", label: "service tier", fields: rateFields) {
        prices, tier in tiers[tier] = rates(prices)
      }
    }
    let upstream = object.optional("upstream", toBe: allowedName, name)
    guard let standard = rates(object), let model else { return nil }
    return Entry(model: model, upstream: upstream, standard: standard, tiers: tiers)
  }

  private static func rates(_ object: ConfigurationObject) -> Rates? {
    var prices: [Rates.Kind: Money] = [:]
    for kind in Rates.Kind.allCases where object.has(kind.rawValue) || kind.fallback == nil {
      prices[kind] = object.required(kind.rawValue, toBe: "\(Money.allowed), without quotes") {
        (price: Money) in price
      }
    }
    return prices[.input] == nil || prices[.output] == nil ? nil : Rates(prices: prices)
  }

  private static func name(_ text: String) -> String? {
    (1...256).contains(text.utf8.count) ? text : nil
  }
}
