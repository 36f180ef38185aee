import LLMProtocols

/// The providers and API keys that serve one model.
final class ModelRoutes: Sendable {
  let candidates: [Provider]
  private let model: String?
  private let configurations: [ProviderConfiguration]
  private let inConfiguredOrder: [LoadBalancer.Route]
  /// Whether weights or several API keys let the order differ between requests.
  private let isBalanced: Bool

  /// - Throws: Status 404 if none of the providers serves the model.
  init(for model: String?, among providers: [Provider]) throws(APIError) {
    candidates = providers.filter { $0.configuration.serves(model) }
    guard !candidates.isEmpty else { throw .modelNotFound(model ?? "") }
    self.model = model
    configurations = candidates.map(\.configuration)
    inConfiguredOrder = LoadBalancer.routes(among: configurations, model: model, seed: nil)
    isBalanced = configurations.contains { $0.weight != nil || $0.keys.count > 1 }
  }

  /// Whether a request can fail over.
  var hasAlternatives: Bool { inConfiguredOrder.count > 1 }

  /// Returns every route in a call's order of preference.
  func ordered(for call: ProviderCall) -> [LoadBalancer.Route] {
    // Stored state whose placement is unknown is searched for in the configured order.
    guard isBalanced,
      let seed = call.affinity.key ?? (call.usesStoredState ? nil : RandomID().bits.x)
    else { return inConfiguredOrder }
    return LoadBalancer.routes(among: configurations, model: model, seed: seed)
  }
}
