import Core
package import HTTPClient
package import LLMProtocols
package import Logging
package import NIOCore
package import ServiceKit
import Synchronization

/// The configured providers. A request keeps those that it began with when they are replaced.
package final class ProviderSet: Sendable {
  private struct State {
    var providers: [Provider] = []
    var routes: [String?: ModelRoutes] = [:]
    /// The connection pools of removed providers, which may still have requests in flight.
    var removed: [HTTPUpstream] = []
    /// Removed pools that get no more requests, but may still be receiving responses.
    var draining: [HTTPUpstream] = []
  }

  /// Clients choose the model names, so their number and length are limited.
  private static let maximumCachedModels = 1024
  private static let maximumCachedNameBytes = 256

  private let proxies: ProxyRules?
  private let eventLoopGroup: any EventLoopGroup
  private let logger: Logger
  private let state = Mutex(State())

  /// - Throws: If a base URL or a CA file is invalid.
  package init(
    _ configurations: [ProviderConfiguration], proxies: ProxyRules?,
    eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) {
    self.proxies = proxies
    self.eventLoopGroup = eventLoopGroup
    self.logger = logger
    try replace(with: configurations)
  }

  /// In configured order.
  package var all: [Provider] { state.withLock { $0.providers } }

  /// Whether the model affects where a request goes or how it is written.
  package var routesByModel: Bool {
    let providers = all
    return providers.count > 1
      || providers.contains {
        !$0.configuration.modelNames.isEmpty || $0.configuration.style == .azure
      }
  }

  /// Whether any request has a choice of providers or API keys.
  package var hasSeveralRoutes: Bool {
    let providers = all
    return providers.count > 1 || providers.contains { $0.configuration.keys.count > 1 }
  }

  /// Returns the providers that may serve a call, or throws a 404 if there are none.
  package func candidates(for call: ProviderCall) throws(APIError) -> [Provider] {
    try routes(for: call).candidates
  }

  func routes(for call: ProviderCall) throws(APIError) -> ModelRoutes {
    let all = try routes(for: call.model)
    var allowed = all.candidates
    // The vectors of different models cannot be compared, and a client would store them together.
    if call.endpoint == .embeddings {
      let main = allowed.first { $0.configuration.weight != 0 } ?? allowed[0]
      allowed.removeAll { $0.identity(of: call.model) != main.identity(of: call.model) }
    }
    if let names = call.upstreams { allowed.removeAll { !names.contains($0.name) } }
    if let name = call.placement?.upstream, call.placement?.isRequired == true {
      allowed.removeAll { $0.name != name }
      guard !allowed.isEmpty else {
        throw .invalidRequest(
          "The request uses an object of the upstream \"\(name)\", which cannot serve it. Use a "
            + "model of that upstream, or send the content in the request.", param: "model")
      }
    }
    return allowed.count == all.candidates.count
      ? all : try ModelRoutes(for: call.model, among: allowed)
  }

  private func routes(for model: String?) throws(APIError) -> ModelRoutes {
    // Patterns compare bytes, but other strings than ASCII can be equal with different bytes.
    let name = (model ?? "").utf8
    guard name.count <= Self.maximumCachedNameBytes, name.allSatisfy({ $0 < 0x80 }) else {
      return try ModelRoutes(for: model, among: all)
    }
    return try state.withLock { state throws(APIError) in
      if let routes = state.routes[model] { return routes }
      let routes = try ModelRoutes(for: model, among: state.providers)
      if state.routes.count == Self.maximumCachedModels { state.routes = [:] }
      state.routes[model] = routes
      return routes
    }
  }

  /// Replaces all providers, or none if it throws. Calls must not overlap.
  func replace(with configurations: [ProviderConfiguration]) throws(FatalError) {
    let previous = all
    let providers = try configurations.map { settings throws(FatalError) in
      try Provider(
        settings, replacing: previous.first { $0.name == settings.name }, proxies: proxies,
        eventLoopGroup: eventLoopGroup, logger: logger)
    }
    for provider in providers {
      guard let limit = provider.configuration.maximumConcurrent else { continue }
      provider.slots?.update(concurrency: limit, queue: provider.configuration.maximumQueued)
    }
    let removed = previous.map(\.upstream).filter { old in
      !providers.contains { $0.upstream === old }
    }
    state.withLock {
      $0.providers = providers
      $0.routes = [:]
      $0.removed += removed
    }
  }

  /// Closes the connections of removed providers that no request can use any more.
  func closeRemoved() async {
    let draining = state.withLock { state in
      // A request that can still send holds a `Provider`, and so a reference to its pool.
      for index in state.removed.indices.reversed()
      where isKnownUniquelyReferenced(&state.removed[index]) {
        state.removed[index].shutDown()
        state.draining.append(state.removed.remove(at: index))
      }
      return state.draining
    }
    for upstream in draining where await upstream.connectionCount() == 0 {
      state.withLock { $0.draining.removeAll { $0 === upstream } }
    }
  }

  /// Fails all current and future requests.
  package func abort() {
    let upstreams = state.withLock { $0.providers.map(\.upstream) + $0.removed + $0.draining }
    for upstream in upstreams { upstream.abort() }
  }
}
