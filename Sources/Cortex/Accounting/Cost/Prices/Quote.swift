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

  /// The highest cost at any upstream and service tier.
  func highestCost(of usage: TokenUsage) -> Money {
    allRates.map { $0.cost(of: usage) }.max() ?? .zero
  }

  /// The number of tokens that `amount` buys at the highest price.
  func tokens(for amount: Money) -> Int { allRates.map { $0.tokens(for: amount) }.min() ?? .max }

  /// Returns what a request costs, or `nil` if an upstream that served it has no price.
  func cost(of usage: TokenUsage, _ record: UsageRecord) -> Money? {
    var total = Money.zero
    var before = TokenUsage()
    for (provider, after) in record.earlierProviders + [(record.provider, usage)] {
      guard let rates = rates(at: provider, tier: record.serviceTier, for: after) else {
        return nil
      }
      total = total + (rates.cost(of: after) - rates.cost(of: before))
      before = after
    }
    return total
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
