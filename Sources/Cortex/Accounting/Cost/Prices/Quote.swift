import LLMProtocols

/// The prices of one request's model at each upstream that may serve it. They are fixed at
/// admission, so a reload of the prices file does not affect requests in flight.
struct Quote: Sendable {
  private var entries: [String: PriceTable.Entry] = [:]
  /// The upstreams that have no price for the model.
  private(set) var unpriced: [String] = []

  /// - Parameter upstreams: The name of each upstream, and its name for the model.
  init(_ table: PriceTable, model: String?, upstreams: [(name: String, model: String?)]) {
    for upstream in upstreams {
      let names = [upstream.model, model].compactMap { $0 }
      if let entry = table.entry(for: names, at: upstream.name) {
        entries[upstream.name] = entry
      } else {
        unpriced.append(upstream.name)
      }
    }
  }

  /// The highest cost at any upstream and service tier, whether or not the prompt gets cached.
  func highestCost(of usage: TokenUsage) -> Money {
    var cached = usage
    cached.cacheWrite = usage.input
    return allRates.map { max($0.cost(of: usage), $0.cost(of: cached)) }.max() ?? .zero
  }

  /// Returns what a model call costs, or `nil` if the upstream that served it has no price.
  func cost(of usage: TokenUsage, _ record: UsageRecord) -> Money? {
    rates(at: record.provider, tier: record.serviceTier, for: usage)?.cost(of: usage)
  }

  private var allRates: [Rates] { entries.values.flatMap { [$0.standard] + $0.tiers.values } }

  /// If the upstream is unknown, as when the client disconnects before any has responded, the most
  /// expensive one applies.
  private func rates(at provider: String?, tier: String?, for usage: TokenUsage) -> Rates? {
    if let provider, unpriced.contains(provider) { return nil }
    if let provider, let entry = entries[provider] { return entry.rates(tier: tier) }
    return entries.values.map { $0.rates(tier: tier) }.max {
      $0.cost(of: usage) < $1.cost(of: usage)
    }
  }
}
