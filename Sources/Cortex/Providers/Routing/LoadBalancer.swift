import Glibc
import ServiceKit

/// Decides in which order a request tries providers and their API keys.
///
/// Weights use rendezvous hashing (https://en.wikipedia.org/wiki/Rendezvous_hashing), so replicas
/// agree without shared state, and a new provider takes only its share of the conversations.
/// Times are readings of a monotonic clock.
struct LoadBalancer {
  /// What a provider applies a rate limit to.
  struct Quota: Hashable, Sendable {
    let baseURL: String
    let key: Secret?
    /// The provider's name for the model.
    let model: String?
  }

  /// A provider and one of its API keys.
  struct Route: Sendable {
    /// The provider's position among the candidates.
    let index: Int
    let quota: Quota
    var isCoolingDown = false
  }

  static let defaultCooldown = Duration.seconds(10)
  static let maximumCooldown = Duration.seconds(300)
  /// Clients choose the model names, so their number and length are limited.
  static let maximumCooldowns = 4096
  private static let maximumNameBytes = 512

  private var cooldownEnds: [Quota: Duration] = [:]

  /// Returns every route in order of preference. The keys of one provider are adjacent.
  ///
  /// - Parameter seed: An affinity key or a random number. `nil` ignores weights and keeps the
  ///   configured order.
  static func routes(
    among providers: [ProviderConfiguration], model: String?, seed: UInt64?
  ) -> [Route] {
    let isWeighted = providers.contains { $0.weight != nil }
    let indices = ranked(Array(providers.indices), seed: isWeighted ? seed : nil) {
      (name: providers[$0].name, weight: providers[$0].weight ?? 1)
    }
    return indices.flatMap { index in
      let provider = providers[index]
      let keys = ranked(provider.keys, seed: seed) {
        (name: "\(provider.name)\n\($0.source)", weight: $0.weight)
      }
      let secrets: [Secret?] = keys.isEmpty ? [nil] : keys.map(\.secret)
      let model = model.map { provider.modelNames[$0] ?? $0 }
      return secrets.map {
        Route(index: index, quota: Quota(baseURL: provider.baseURL, key: $0, model: model))
      }
    }
  }

  /// Moves the routes that are cooling down to the end, with the one that recovers first in front.
  /// They remain a last resort, so a cooldown alone never fails a request.
  func applyingCooldowns(to routes: [Route], at now: Duration) -> [Route] {
    if cooldownEnds.isEmpty { return routes }
    var ready: [Route] = []
    var cooling: [(route: Route, end: Duration)] = []
    for var route in routes {
      if let end = cooldownEnds[route.quota], end > now {
        route.isCoolingDown = true
        cooling.append((route, end))
      } else {
        ready.append(route)
      }
    }
    return ready + cooling.sorted { $0.end < $1.end }.map(\.route)
  }

  /// Starts or renews a cooldown after a 429, and returns whether it started one.
  @discardableResult
  mutating func coolDown(_ quota: Quota, retryAfter: Duration?, at now: Duration) -> Bool {
    let duration = min(retryAfter ?? Self.defaultCooldown, Self.maximumCooldown)
    guard duration > .zero, quota.model?.utf8.count ?? 0 <= Self.maximumNameBytes else {
      return false
    }
    let previous = cooldownEnds[quota] ?? now
    cooldownEnds[quota] = max(previous, now + duration)
    if cooldownEnds.count > Self.maximumCooldowns,
      let first = cooldownEnds.min(by: { $0.value < $1.value })
    {
      cooldownEnds[first.key] = nil
    }
    return previous <= now
  }

  mutating func endCooldown(_ quota: Quota) { cooldownEnds[quota] = nil }

  /// Each element comes first with a probability proportional to its weight. Those with weight 0
  /// come last, in their original order.
  private static func ranked<Element>(
    _ elements: [Element], seed: UInt64?, describe: (Element) -> (name: String, weight: Double)
  ) -> [Element] {
    guard let seed, elements.count > 1 else { return elements }
    let scored = elements.map { element in
      let (name, weight) = describe(element)
      var hash = StableHash(seed: seed)
      hash.add(name)
      // Strictly between 0 and 1.
      let uniform = (Double(hash.value >> 12) + 0.5) / 0x1p52
      return (element: element, score: weight > 0 ? -log(uniform) / weight : .infinity)
    }
    return scored.sorted { $0.score < $1.score }.map(\.element)
  }
}
