import Core
package import HTTPClient
import JSON
package import LLMProtocols
import Metrics
package import NIOCore
package import NIOHTTP1
package import OTLP
import Synchronization
package import WebSocket

/// Sends requests to the upstream LLM providers, with load balancing, failover and retries.
package final class ProviderPool: Sendable {
  private let providers: ProviderSet
  private let retries = Counter(label: "cortex_retries_total")
  private let tracing: RequestTracing
  private let retryBudget = Mutex(RetryBudget(now: SystemTime().now))
  private let balancer = Mutex(LoadBalancer())

  /// Creates a pool with no cooldowns.
  ///
  /// - Parameters:
  ///   - providers: Where requests go. A replacement applies from the next request on.
  ///   - tracing: Adds the current trace context to each request.
  package init(_ providers: ProviderSet, tracing: RequestTracing) {
    self.providers = providers
    self.tracing = tracing
  }

  /// Whether the model affects where a request goes or how it is written.
  package var routesByModel: Bool {
    let providers = providers.all
    return providers.count > 1
      || providers.contains {
        !$0.configuration.modelNames.isEmpty || $0.configuration.style == .azure
      }
  }

  /// Returns the providers that serve a model, or throws a 404 if there are none.
  package func candidates(for model: String?) throws(APIError) -> [Provider] {
    try providers.candidates(for: model)
  }

  /// Returns the client's headers that a provider may see, plus the current trace context.
  package func headers(forwarding clientHeaders: HTTPHeaders) -> HTTPHeaders {
    var headers = ForwardedHeaders.toProvider(clientHeaders)
    tracing.inject(into: &headers)
    return headers
  }

  /// Whether any request has a choice of providers or API keys.
  var hasSeveralRoutes: Bool {
    let providers = providers.all
    return providers.count > 1 || providers.contains { $0.configuration.keys.count > 1 }
  }

  /// Tries each provider and API key until one gives a final response. If all fail, waits and
  /// starts over, as far as the retry budget allows.
  ///
  /// A request is repeated only before any output has reached the client, and never at a provider
  /// that may have begun to generate.
  ///
  /// - Parameters:
  ///   - call: The request.
  ///   - provider: The only provider to try, instead of all that serve the model.
  ///   - exchange: Sends the request, once for each provider and API key that is tried. If it
  ///     throws an `APIError`, the next provider is tried, and the error is thrown only if no
  ///     provider responds.
  package func send(
    _ call: ProviderCall, to provider: Provider? = nil,
    exchange: (ProviderSender) async throws -> ProviderReply
  ) async throws -> ProviderReply {
    let all =
      try provider.map { try ModelRoutes(for: call.model, among: [$0]) }
      ?? providers.routes(for: call.model)
    let candidates = all.candidates
    retryBudget.withLock { $0.callBegan(at: SystemTime().now) }
    var spent: Set<Int> = []
    var attemptNumber = 1
    while true {
      let routes = order(all, for: call).filter { !spent.contains($0.index) }
      let failover = try await attempt(call, routes, candidates, exchange)
      spent.formUnion(failover.spentProviders)
      guard call.allowsRetries, spent.count < candidates.count,
        let retryAfter = failover.minimumRetryDelay,
        let delay = retryBudget.withLock({
          $0.delay(afterAttempt: attemptNumber, retryAfter: retryAfter, at: SystemTime().now)
        })
      else { return try failover.result() }
      retries.increment()
      failover.close()
      try await Task.sleep(for: delay)
      attemptNumber += 1
    }
  }

  /// Like `send(_:to:exchange:)`, with one request for each provider and API key.
  ///
  /// - Parameter body: Returns the body, given a provider's name for the model.
  package func send(
    _ call: ProviderCall, headers: HTTPHeaders,
    body: (_ model: String?) async throws(APIError) -> ByteBuffer?
  ) async throws -> ProviderReply {
    try await send(call) { sender in
      let content = try await body(sender.model)
      return try await sender.send(call, headers: headers, body: content)
    }
  }

  /// Streams a body to the preferred route. There is no failover, because it can be read only once.
  package func send(
    _ call: ProviderCall, headers: HTTPHeaders, length: Int?, from source: any HTTPBodySource
  ) async throws -> ProviderReply {
    let sender = try preferredSender(for: call)
    let response = try await sender.response(
      to: call, headers: headers, body: .stream(length: length), from: source)
    updateCooldown(of: sender, status: response.status, headers: response.headers)
    return ProviderReply(response, from: sender.provider, to: call)
  }

  /// Returns the provider and API key for a request that cannot fail over.
  package func preferredSender(for call: ProviderCall) throws(APIError) -> ProviderSender {
    let routes = try providers.routes(for: call.model)
    let route = order(routes, for: call)[0]
    return ProviderSender(provider: routes.candidates[route.index], route: route)
  }

  /// Completes the WebSocket handshake of a realtime session.
  ///
  /// - Throws: If the provider cannot be reached, or rejects the handshake.
  package func openRealtime(
    _ query: RealtimeQuery, with sender: ProviderSender, subprotocols: [String],
    clientHeaders: HTTPHeaders, on eventLoop: any EventLoop
  ) async throws(WebSocketError) -> WebSocketChannel {
    do {
      return try await sender.provider.openRealtime(
        query, key: sender.route.quota.key, subprotocols: subprotocols,
        headers: headers(forwarding: clientHeaders), on: eventLoop)
    } catch {
      if let rejection = error.response {
        updateCooldown(of: sender, status: rejection.status, headers: rejection.headers)
      }
      throw error
    }
  }

  /// Starts a cooldown after a 429, and ends one if the route was tried anyway and succeeded.
  private func updateCooldown(of sender: ProviderSender, status: Int, headers: HTTPHeaders) {
    let quota = sender.route.quota
    if status == 429 {
      let delay = RetryAfter.duration(in: headers)
      if balancer.withLock({ $0.coolDown(quota, retryAfter: delay, at: SystemTime().now) }) {
        sender.provider.monitor.recordCooldown()
      }
    } else if status < 400, sender.route.isCoolingDown {
      balancer.withLock { $0.endCooldown(quota) }
    }
  }

  /// Fails all current and future requests.
  package func abort() { providers.abort() }

  private func order(_ routes: ModelRoutes, for call: ProviderCall) -> [LoadBalancer.Route] {
    let routes = routes.ordered(for: call)
    if call.usesStoredState { return routes }
    return balancer.withLock { $0.applyingCooldowns(to: routes, at: SystemTime().now) }
  }

  private func attempt(
    _ call: ProviderCall, _ routes: [LoadBalancer.Route], _ candidates: [Provider],
    _ exchange: (ProviderSender) async throws -> ProviderReply
  ) async throws -> Failover {
    var failover = Failover(call)
    var remaining = routes[...]
    while let route = remaining.popFirst() {
      let sender = ProviderSender(provider: candidates[route.index], route: route)
      let step: Failover.Step
      let reason: String
      do {
        let reply = try await exchange(sender)
        // The calls without retries, for the flex tier and token counts, have limits of their own.
        if call.allowsRetries {
          updateCooldown(of: sender, status: reply.response.status, headers: reply.response.headers)
        }
        step = failover.record(reply, from: route)
        reason = String(reply.response.status)
      } catch let error as HTTPUpstreamError {
        step = failover.record(error, from: route)
        reason = "\(error)"
      } catch let error as APIError {
        step = failover.record(error)
        reason = error.logLabel
      } catch {
        failover.close()
        throw error
      }
      if step == .nextProvider { remaining.removeAll { $0.index == route.index } }
      if step == .stop || remaining.isEmpty { break }
      sender.provider.monitor.recordFailover(reason: reason)
    }
    return failover
  }
}
