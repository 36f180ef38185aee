import LLMProtocols
import Providers

/// The prices of one request at each upstream that may serve it. They are fixed at admission, so a
/// reload of the prices does not affect requests in flight. It is a class, because reservations are
/// copied often.
final class Quote: Sendable {
  /// What a model call has cost.
  struct Charge {
    var amount = Money.zero
    /// Whether the price of another model or tier stands in for one that is missing.
    var isEstimate = false
  }

  /// Something that a request asks for, and that has no price.
  struct Gap {
    let provider: Provider
    let model: String?
    /// The field of the request and its value; nil if the model has no price at all.
    var variant: (field: String, value: String)?
  }

  private struct Offer {
    let provider: Provider
    let prices: ModelPrices?
    /// The part of the request's variant that can reach this provider.
    let requested: PriceVariant
  }

  /// What to assume of a model whose output limit is unknown.
  private static let outputLimit = 32_000

  /// For each upstream that lacks a price which the request needs, the first such price.
  let gaps: [Gap]
  private let list: PriceList
  private let model: String?
  private let otherModels: [String?]
  private let offers: [Offer]

  /// - Parameter needsPrice: Whether to leave out the upstreams that have ``gaps``.
  init(
    _ list: PriceList, model: String?, _ cost: RequestCost, providers: [Provider], needsPrice: Bool
  ) {
    otherModels = cost.otherModels
    self.list = list
    self.model = model
    var gaps: [Gap] = []
    offers = providers.compactMap { provider in
      let offer = Offer(
        provider: provider, prices: list.prices(of: model, at: provider),
        requested: provider.accepted(cost.variant))
      guard let gap = Self.gap(of: offer, model: model, others: cost.otherModels, in: list) else {
        return offer
      }
      gaps.append(gap)
      return needsPrice ? nil : offer
    }
    self.gaps = gaps
  }

  /// The names of the upstreams that may serve the request.
  var upstreams: [String] { offers.map(\.provider.name) }
  var isFree: Bool { otherModels.isEmpty && offers.allSatisfy { $0.prices?.isFree == true } }
  var reasons: Bool? { offers.first?.prices?.reasons }

  private static func gap(of offer: Offer, model: String?, others: [String?], in list: PriceList)
    -> Gap?
  {
    var gap = Gap(provider: offer.provider, model: model)
    guard let prices = offer.prices else { return gap }
    if !prices.covers(tier: offer.requested.tier), let tier = offer.requested.tier {
      gap.variant = (offer.requested.speed == nil ? "service_tier" : "speed", tier)
    } else if !prices.covers(region: offer.requested.region), let name = offer.requested.region {
      gap.variant = ("inference_geo", name)
    }
    if gap.variant != nil { return gap }
    for case let other? in others where list.prices(of: other, at: offer.provider) == nil {
      return Gap(provider: offer.provider, model: other)
    }
    return nil
  }

  /// The highest cost at any upstream, if the prompt gets cached and each other model runs once.
  ///
  /// - Parameter unlimitedChoices: If set, that many outputs reach the model's own limit.
  func highestCost(of usage: TokenUsage, unlimitedChoices: Int? = nil) -> Money {
    func cost(at prices: ModelPrices, of offer: Offer) -> Money {
      var usage = usage
      if let choices = unlimitedChoices {
        let limit = offer.provider.configuration.limits.output ?? prices.outputLimit
        usage = TokenUsage(input: usage.input, output: choices * (limit ?? Self.outputLimit))
      }
      let uncached = charge(usage, at: prices, of: offer, sent: offer.requested).amount
      usage.cacheWrite = usage.input
      return max(uncached, charge(usage, at: prices, of: offer, sent: offer.requested).amount)
    }
    return offers.reduce(.zero) { highest, offer in
      max(highest, allPrices(of: offer).reduce(.zero) { $0 + cost(at: $1, of: offer) })
    }
  }

  /// The prices of the request's model, and of the others that it names.
  private func allPrices(of offer: Offer) -> [ModelPrices] {
    let others = otherModels.compactMap { $0.flatMap { list.prices(of: $0, at: offer.provider) } }
    return offer.prices.map { [$0] + others } ?? others
  }

  /// Returns what a model call costs, or `nil` if the upstream that served it has no price.
  ///
  /// If the upstream is unknown, as when the client disconnects before any has responded, the most
  /// expensive one applies.
  func charge(for usage: TokenUsage, _ record: UsageRecord) -> Charge? {
    if let offer = offers.first(where: { $0.provider.name == record.provider }) {
      return charge(usage, of: offer, sent: record.variant)
    }
    return offers.compactMap { charge(usage, of: $0, sent: $0.requested) }
      .max { $0.amount < $1.amount }
  }

  private func charge(_ usage: TokenUsage, of offer: Offer, sent: PriceVariant) -> Charge? {
    guard let prices = offer.prices else { return nil }
    if usage.isWaived { return Charge() }
    var total = usage.parts.isEmpty ? charge(usage, at: prices, of: offer, sent: sent) : Charge()
    for part in usage.parts {
      let isOwn = part.model == nil || part.model == offer.provider.upstreamName(of: model)
      let known = isOwn ? prices : list.prices(of: part.model, at: offer.provider)
      // An unknown model is charged as the dearest that the request names.
      let charges = (known.map { [$0] } ?? allPrices(of: offer)).map {
        charge(part.usage, at: $0, of: offer, sent: sent)
      }
      total.amount = total.amount + (charges.map(\.amount).max() ?? .zero)
      if known == nil || charges.contains(where: \.isEstimate) { total.isEstimate = true }
    }
    total.amount = total.amount + prices.searchCost(of: usage)
    return total
  }

  /// The response decides the tier. If it names none that has a price, the one that was sent can
  /// raise the charge but not lower it, because a server may ignore it.
  private func charge(
    _ usage: TokenUsage, at prices: ModelPrices, of offer: Offer, sent: PriceVariant
  ) -> Charge {
    let region = usage.variant.region ?? sent.region
    func cost(_ tier: String?) -> Money {
      prices.cost(of: usage, tier: tier, region: region ?? offer.provider.priceRegion)
    }
    let isGuessed = prices.isInherited || !prices.covers(region: region)
    if let tier = usage.variant.tier, prices.covers(tier: tier) {
      return Charge(amount: cost(tier), isEstimate: isGuessed)
    }
    return Charge(
      amount: sent.tier.map { max(cost($0), cost(nil)) } ?? cost(nil),
      isEstimate: isGuessed || usage.variant.tier != nil || !prices.covers(tier: sent.tier))
  }
}
