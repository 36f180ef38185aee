import JSON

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

  /// The first problem in a prices file.
  struct Invalid: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
  }

  static let maximumBytes = 4 << 20

  /// A label for responses. Amounts are never converted.
  let currency: String
  /// By upstream. The key `nil` has the entries for all upstreams.
  private var entries: [String?: Entries] = [:]

  init(parsing bytes: [UInt8]) throws(Invalid) {
    let root: JSONNode
    do throws(JSONError) {
      root = try JSONDocument(
        parsing: bytes, limits: .init(bytes: Self.maximumBytes, depth: 8, values: 1 << 20)
      ).root
    } catch {
      throw Invalid("it is not valid JSON: \(error)")
    }
    let fields = try Self.fields(of: root, allowed: ["currency", "prices"])
    guard let list = fields["prices"], list.isArray else {
      throw Invalid(#""prices" must be a list"#)
    }
    currency = try Self.name(fields, "currency") ?? "USD"
    for (index, node) in list.elements.enumerated() {
      do throws(Invalid) {
        let entry = try Self.entry(node)
        try entries[entry.upstream, default: Entries()].add(entry)
      } catch {
        throw Invalid("entry \(index + 1): \(error)")
      }
    }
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

    mutating func add(_ entry: Entry) throws(Invalid) {
      let text = entry.model.text
      guard byModel.updateValue(entry, forKey: text) == nil else {
        throw Invalid("an earlier entry has the same model and upstream")
      }
      if text != "*", text.hasSuffix("*") { patterns.append(entry.model) }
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

  private static func entry(_ node: JSONNode) throws(Invalid) -> Entry {
    let entry = try fields(of: node, allowed: ["model", "upstream", "service_tiers"] + rateFields)
    guard let model = try name(entry, "model").flatMap(ModelPattern.init) else {
      throw Invalid(#""model" must be a name with at most one *, at its end"#)
    }
    var tiers: [String: Rates] = [:]
    if let node = entry["service_tiers"] {
      guard node.isObject else { throw Invalid(#""service_tiers" must be an object"#) }
      for (tier, prices) in node.members {
        do throws(Invalid) {
          guard tiers[tier] == nil else { throw Invalid("it appears twice") }
          tiers[tier] = try rates(fields(of: prices, allowed: rateFields))
        } catch {
          throw Invalid("service tier \"\(tier.prefix(64))\": \(error)")
        }
      }
    }
    return Entry(
      model: model, upstream: try name(entry, "upstream"), standard: try rates(entry), tiers: tiers)
  }

  private static func rates(_ fields: [String: JSONNode]) throws(Invalid) -> Rates {
    var prices: [Rates.Kind: Money] = [:]
    for kind in Rates.Kind.allCases where fields[kind.rawValue] != nil || kind.fallback == nil {
      guard let price = fields[kind.rawValue]?.number.flatMap(Money.init(parsing:)) else {
        throw Invalid("\"\(kind.rawValue)\" must be \(Money.allowed), without quotes")
      }
      prices[kind] = price
    }
    return Rates(prices: prices)
  }

  private static func name(_ fields: [String: JSONNode], _ key: String) throws(Invalid) -> String? {
    guard let node = fields[key] else { return nil }
    guard let text = node.string, (1...256).contains(text.utf8.count) else {
      throw Invalid("\"\(key)\" must be a string of 1 to 256 bytes")
    }
    return text
  }

  private static func fields(
    of node: JSONNode, allowed: [String]
  ) throws(Invalid) -> [String: JSONNode] {
    guard node.isObject else { throw Invalid("it must be an object") }
    var fields: [String: JSONNode] = [:]
    for (name, value) in node.members {
      guard allowed.contains(name) else {
        throw Invalid(
          "\"\(name.prefix(64))\" is unknown; allowed: \(allowed.joined(separator: ", "))")
      }
      guard fields.updateValue(value, forKey: name) == nil else {
        throw Invalid("\"\(name)\" appears twice")
      }
    }
    return fields
  }
}
