import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1
import OTLP
import Synchronization

/// Sends requests to the upstream LLM providers, with load balancing, failover and retries.
final class ProviderPool: Sendable {
  private let providers: ProviderSet
  private let monitor: ProviderMonitor
  private let tracing: RequestTracing
  private let retryBudget = Mutex(RetryBudget(now: SystemTime().now))
  private let balancer = Mutex(LoadBalancer())

  init(_ providers: ProviderSet, monitor: ProviderMonitor, tracing: RequestTracing) {
    self.providers = providers
    self.monitor = monitor
    self.tracing = tracing
  }

  /// Whether the model affects where a request goes or how it is written.
  var routesByModel: Bool {
    let providers = providers.all
    return providers.count > 1
      || providers.contains {
        !$0.configuration.modelNames.isEmpty || $0.configuration.style == .azure
      }
  }

  /// Returns the providers that serve a model, or throws a 404 if there are none.
  func candidates(for model: String?) throws(APIError) -> [Provider] {
    let candidates = providers.all.filter { $0.configuration.serves(model) }
    guard !candidates.isEmpty else { throw .modelNotFound(model ?? "") }
    return candidates
  }

  /// Returns the client's headers that a provider may see, plus the current trace context.
  func headers(forwarding clientHeaders: HTTPHeaders) -> HTTPHeaders {
    var headers = ForwardedHeaders.toProvider(clientHeaders)
    tracing.inject(into: &headers)
    return headers
  }

  /// Returns the request's call with the affinity of its body, if there is a choice of routes.
  func call(for request: JSONNode, context: RequestContext) async -> ProviderCall {
    var call = context.call
    let providers = providers.all
    guard providers.count > 1 || providers.contains(where: { $0.configuration.keys.count > 1 })
    else { return call }
    let (headers, caller) = (context.headers, context.caller.budgetKey)
    call.affinity = await CPUOffload.run(byteCount: request.rawBytes.count) {
      Affinity(request: request, headers: headers, caller: caller)
    }
    return call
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
  func send(
    _ call: ProviderCall, to provider: Provider? = nil,
    exchange: (ProviderSender) async throws -> ProviderReply
  ) async throws -> ProviderReply {
    let candidates = try provider.map { [$0] } ?? candidates(for: call.model)
    retryBudget.withLock { $0.callBegan(at: SystemTime().now) }
    var spent: Set<Int> = []
    var attemptNumber = 1
    while true {
      let routes = routes(for: call, among: candidates).filter { !spent.contains($0.index) }
      let failover = try await attempt(call, routes, candidates, exchange)
      spent.formUnion(failover.spentProviders)
      guard call.allowsRetries, spent.count < candidates.count,
        let retryAfter = failover.minimumRetryDelay,
        let delay = retryBudget.withLock({
          $0.delay(afterAttempt: attemptNumber, retryAfter: retryAfter, at: SystemTime().now)
        })
      else { return try failover.result() }
      monitor.recordRetry()
      failover.close()
      try await Task.sleep(for: delay)
      attemptNumber += 1
    }
  }

  /// Like `send(_:to:exchange:)`, with one request for each provider and API key.
  ///
  /// - Parameter body: Returns the body, given a provider's name for the model.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders,
    body: (_ model: String?) async throws(APIError) -> ByteBuffer?
  ) async throws -> ProviderReply {
    try await send(call) { sender in
      let content = try await body(sender.provider.upstreamName(of: call.model))
      return try await sender.send(call, headers: headers, body: content)
    }
  }

  /// Streams a body to the preferred route. There is no failover, because it can be read only once.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, length: Int?, from source: any HTTPBodySource
  ) async throws -> ProviderReply {
    let sender = try preferredSender(for: call)
    let reply = try await sender.send(
      call, headers: headers, body: .stream(length: length), from: source)
    updateCooldown(of: sender, status: reply.response.status, headers: reply.response.headers)
    return reply
  }

  /// Returns the provider and API key for a request that cannot fail over.
  func preferredSender(for call: ProviderCall) throws(APIError) -> ProviderSender {
    let candidates = try candidates(for: call.model)
    let route = routes(for: call, among: candidates)[0]
    return ProviderSender(provider: candidates[route.index], route: route, monitor: monitor)
  }

  /// Starts a cooldown after a 429, and ends one if the route was tried anyway and succeeded.
  func updateCooldown(of sender: ProviderSender, status: Int, headers: HTTPHeaders) {
    let quota = sender.route.quota
    if status == 429 {
      let delay = RetryAfter.duration(in: headers)
      if balancer.withLock({ $0.coolDown(quota, retryAfter: delay, at: SystemTime().now) }) {
        monitor.recordCooldown(of: sender.provider.name)
      }
    } else if status < 400, sender.route.isCoolingDown {
      balancer.withLock { $0.endCooldown(quota) }
    }
  }

  /// Fails all current and future requests.
  func abort() { providers.abort() }

  private func routes(for call: ProviderCall, among candidates: [Provider]) -> [LoadBalancer.Route]
  {
    // Stored state is created at the first route, and found there unless a session leads elsewhere.
    let seed = call.affinity.key ?? (call.usesStoredState ? nil : RandomID().bits.x)
    let routes = LoadBalancer.routes(
      among: candidates.map(\.configuration), model: call.model, seed: seed)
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
      let sender = ProviderSender(provider: candidates[route.index], route: route, monitor: monitor)
      let step: Failover.Step
      let reason: String
      do {
        let reply = try await exchange(sender)
        // The calls without retries, for the flex tier and token counts, have limits of their own.
        if call.allowsRetries {
          updateCooldown(of: sender, status: reply.response.status, headers: reply.response.headers)
        }
        (step, reason) = (failover.record(reply, from: route), "\(reply.response.status)")
      } catch let error as HTTPUpstreamError {
        (step, reason) = (failover.record(error, from: route), "\(error)")
      } catch let error as APIError {
        (step, reason) = (failover.record(error), error.logLabel)
      } catch {
        failover.close()
        throw error
      }
      if step == .nextProvider { remaining.removeAll { $0.index == route.index } }
      if step == .stop || remaining.isEmpty { break }
      monitor.recordFailover(from: sender.provider.name, reason: reason)
    }
    return failover
  }
}
