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
  package let providers: ProviderSet
  private let catalog: (@Sendable ([String]) -> ModelFacts?)?
  private let retries = Counter(label: "cortex_retries_total")
  private let tracing: RequestTracing
  private let retryBudget = Mutex(RetryBudget(now: SystemTime().now))
  private let balancer = Mutex(LoadBalancer())

  /// Creates a pool with no cooldowns.
  ///
  /// - Parameters:
  ///   - providers: Where requests go. A replacement applies from the next request on.
  ///   - tracing: Adds the current trace context to each request.
  ///   - catalog: Looks up the result of ``Provider/catalogNames(of:)`` in the model catalog.
  package init(
    _ providers: ProviderSet, tracing: RequestTracing,
    catalog: (@Sendable ([String]) -> ModelFacts?)? = nil
  ) {
    self.catalog = catalog
    self.providers = providers
    self.tracing = tracing
  }

  /// Returns the client's headers that a provider may see, plus the current trace context.
  package func headers(forwarding clientHeaders: HTTPHeaders) -> HTTPHeaders {
    var headers = ForwardedHeaders.toProvider(clientHeaders)
    tracing.inject(into: &headers)
    return headers
  }

  /// Returns what the catalog says about a client's model at a provider.
  func facts(of model: String?, at provider: Provider) -> ModelFacts? {
    catalog?(provider.catalogNames(of: model))
  }

  /// Returns a model's limits from the provider's configuration, else from the catalog.
  ///
  /// - Parameters:
  ///   - model: The client's name for the model.
  ///   - provider: Where it runs.
  ///   - listed: What the provider itself says, which comes before the catalog.
  func knownLimits(of model: String?, at provider: Provider, listed: ModelLimits? = nil)
    -> ModelLimits
  {
    provider.configuration.limits.completed(by: listed)
      .completed(by: facts(of: model, at: provider)?.limits)
  }

  /// Like `knownLimits`, but asks the provider for its list of models if one limit is unknown.
  func limits(of model: String?, at provider: Provider, needing limit: (ModelLimits) -> Int?) async
    -> ModelLimits
  {
    let known = knownLimits(of: model, at: provider)
    guard limit(known) == nil else { return known }
    var call = ProviderCall(method: .GET, path: "models")
    call.allowsRetries = false
    let client = ModelClient(
      call, clientHeaders: ["User-Agent": "cortex-api-limits"], providers: self)
    let listed = await provider.listedLimits.limits(of: provider.upstreamName(of: model)) {
      try await client.models(of: provider, query: nil)
    }
    return knownLimits(of: model, at: provider, listed: listed)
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
  /// - Throws: If no provider responds, the `APIError` or `HTTPUpstreamError` that says why. Other
  ///   errors of `exchange`, and `CancellationError`, end the call at once.
  package func send(
    _ call: ProviderCall, to provider: Provider? = nil,
    exchange: (ProviderSender) async throws -> ProviderReply
  ) async throws -> ProviderReply {
    let all =
      try provider.map { try ModelRoutes(for: call.model, among: [$0]) }
      ?? providers.routes(for: call)
    retryBudget.withLock { $0.callBegan(at: SystemTime().now) }
    var spent: Set<Int> = []
    var attemptNumber = 1
    while true {
      let routes = order(all, for: call).filter { !spent.contains($0.index) }
      let failover = try await attempt(call, routes, of: all, exchange)
      spent.formUnion(failover.spentProviders)
      guard call.allowsRetries, spent.count < all.candidates.count,
        let retryAfter = failover.minimumRetryDelay,
        let delay = retryBudget.withLock({
          $0.delay(afterAttempt: attemptNumber, retryAfter: retryAfter, at: SystemTime().now)
        })
      else { return try result(of: failover, call) }
      retries.increment()
      failover.close()
      try await Task.sleep(for: delay)
      attemptNumber += 1
    }
  }

  /// A client that expects failover must learn why there was none.
  private func result(of failover: Failover, _ call: ProviderCall) throws -> ProviderReply {
    guard let placement = call.placement, placement.isRequired, failover.hasServerFailed,
      providers.all.count > 1
    else { return try failover.result() }
    failover.close()
    var error = APIError.unavailable(
      "The request uses an object of the upstream \"\(placement.upstream)\", which is failing. Try again later, "
        + "or send the content in the request.")
    error.retryAfter = failover.retryAfter
    throw error
  }

  /// Like `send(_:to:exchange:)`, with one request for each provider and API key.
  ///
  /// - Parameter body: Returns the body, given a provider's name for the model.
  package func send(
    _ call: ProviderCall, headers: HTTPHeaders,
    body: (_ model: String?) async throws -> ByteBuffer?
  ) async throws -> ProviderReply {
    try await send(call) { sender in
      let content = try await body(sender.model)
      return try await sender.send(call, headers: headers, body: content)
    }
  }

  /// Streams a body to the preferred route. There is no failover, because it can be read only once.
  ///
  /// - Throws: `APIError` if no provider serves the model, or `HTTPUpstreamError` if `source` fails
  ///   or no response arrives.
  package func send(
    _ call: ProviderCall, headers: HTTPHeaders, length: Int?, from source: any HTTPBodySource
  ) async throws -> ProviderReply {
    let sender = try await uploadSender(for: call)
    let response = try await sender.response(
      to: call, headers: headers, body: .stream(length: length), from: source)
    if response.status == 429 { coolDown(sender, headers: response.headers) }
    return ProviderReply(response, from: sender, to: call)
  }

  /// A file goes to the first provider that can list files, beginning with that of its placement.
  private func uploadSender(for call: ProviderCall) async throws(APIError) -> ProviderSender {
    if call.usesStoredState, providers.hasSeveralRoutes {
      var last: ProviderSender?
      var list = ProviderCall(method: .GET, path: "files", query: "limit=1")
      list.upstreams = call.upstreams
      list.placement = call.placement
      let reply = try? await send(list) { sender in
        last = sender
        return try await sender.send(list, headers: [:], body: nil)
      }
      reply?.response.close()
      if let last, reply?.response.status == 200 { return last }
    }
    let routes = try providers.routes(for: call)
    let route = order(routes, for: call)[0]
    return ProviderSender(provider: routes.candidates[route.index], route: route)
  }

  /// Completes the WebSocket handshake of a realtime session, at the first provider that accepts it.
  ///
  /// - Throws: `APIError` if no provider serves the model, or the last one's `WebSocketError`.
  package func openRealtime(
    _ call: ProviderCall, subprotocols: [String], clientHeaders: HTTPHeaders,
    on eventLoop: any EventLoop
  ) async throws -> (provider: Provider, channel: WebSocketChannel) {
    let routes = try providers.routes(for: call)
    var remaining = order(routes, for: call)[...]
    while true {
      let route = remaining.removeFirst()
      let sender = ProviderSender(provider: routes.candidates[route.index], route: route)
      do {
        let channel = try await sender.provider.openRealtime(
          call, key: route.quota.key, subprotocols: subprotocols,
          headers: headers(forwarding: clientHeaders), on: eventLoop)
        sender.recordSuccess(call.endpoint)
        return (sender.provider, channel)
      } catch {
        if error.kind == .cancelled || error.response?.status == 400 { throw error }
        if let rejection = error.response, rejection.status == 429 {
          coolDown(sender, headers: rejection.headers)
        } else {
          sender.provider.health.record(.fault, route.quota, of: call)
        }
        if remaining.isEmpty { throw error }
      }
    }
  }

  private func coolDown(_ sender: ProviderSender, headers: HTTPHeaders) {
    let delay = RetryAfter.duration(in: headers)
    if balancer.withLock({
      $0.coolDown(sender.route.quota, retryAfter: delay, at: SystemTime().now)
    }) {
      sender.provider.monitor.recordCooldown()
    }
  }

  /// Starts or ends the route's cooldown, and updates its health.
  private func learn(
    from reply: ProviderReply?, _ fault: ProviderFault?, of sender: ProviderSender,
    _ call: ProviderCall
  ) {
    let quota = sender.route.quota
    if fault == nil || fault == .rateLimit {
      sender.recordSuccess(call.endpoint)
    } else {
      sender.provider.health.record(
        fault == .missingModel ? .missingModel : .fault, quota, of: call)
    }
    if fault == .missingModel { sender.provider.monitor.recordSkip(reason: "missing_model") }
    if fault == .rateLimit {
      coolDown(sender, headers: reply?.response.headers ?? [:])
    } else if let reply, reply.response.status < 400, sender.route.isCoolingDown {
      balancer.withLock { $0.endCooldown(quota) }
    }
  }

  private func order(_ all: ModelRoutes, for call: ProviderCall) -> [LoadBalancer.Route] {
    var routes = all.ordered(for: call)
    guard all.hasAlternatives else { return routes }
    if let wanted = call.placement {
      func rank(_ route: LoadBalancer.Route) -> Int {
        let place = ProviderSender(provider: all.candidates[route.index], route: route).placement
        return place.upstream != wanted.upstream ? 2 : place.key != wanted.key ? 1 : 0
      }
      routes.sort { rank($0) < rank($1) }
    }
    if !call.usesStoredState {
      routes = balancer.withLock { [routes] in
        $0.applyingCooldowns(to: routes, at: SystemTime().now)
      }
    }
    let groups = Dictionary(grouping: routes) {
      all.candidates[$0.index].health.avoids($0.quota, for: call)
    }
    return groups[false, default: []] + groups[true, default: []]
  }

  private func attempt(
    _ call: ProviderCall, _ routes: [LoadBalancer.Route], of all: ModelRoutes,
    _ exchange: (ProviderSender) async throws -> ProviderReply
  ) async throws -> Failover {
    var failover = Failover(call)
    var remaining = routes[...]
    // The calls without retries, for the flex tier and token counts, have limits of their own.
    let isTypical = call.allowsRetries && call.endpoint != .models
    while let route = remaining.popFirst() {
      let sender = ProviderSender(provider: all.candidates[route.index], route: route)
      if isTypical, all.hasAlternatives {
        sender.provider.health.recordStart(route.quota, of: call)
      }
      let step: Failover.Step
      let reason: String
      do {
        let reply = try await exchange(sender)
        if all.hasAlternatives, call.isRepeatable {
          try await ResponseCheck.waitForOutput(of: reply)
        }
        let fault = try await ResponseCheck.fault(of: reply)
        if isTypical { learn(from: reply, fault, of: sender, call) }
        step = failover.record(reply, fault, from: route)
        reason = String(reply.response.status)
      } catch let failure as ResponseCheck.Failure {
        if isTypical { learn(from: nil, failure.fault, of: sender, call) }
        step = failover.record(failure, from: route)
        reason = "an error before the first output"
      } catch let error as HTTPUpstreamError {
        if isTypical { sender.record(error, of: call) }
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
