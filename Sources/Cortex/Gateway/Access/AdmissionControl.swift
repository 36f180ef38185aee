import Accounting
import JSON
import LLMProtocols
import NIOHTTP1
import OTLP
import Providers

/// Decides whether an authenticated request may reach a provider: its key must allow the path and
/// the model, and its user's budgets must have room.
///
/// Handlers have no `ProviderPool`. They get at it only through the `AdmittedRequest` that
/// `admit` returns, so none can skip the checks.
final class AdmissionControl: Sendable {
  let policy: AccessPolicy
  private let accountant: Accountant
  private let providers: ProviderPool
  private let tracer: OTLPTracer?

  /// - Parameter tracer: `nil` unless spans are exported.
  init(policy: AccessPolicy, accountant: Accountant, providers: ProviderPool, tracer: OTLPTracer?) {
    self.policy = policy
    self.accountant = accountant
    self.providers = providers
    self.tracer = tracer
  }

  /// Checks what is known before the body is read: the path, and the key's requests per minute.
  ///
  /// - Throws: `APIError` with status 403 or 429, or `CancellationError`.
  func checkHead(_ context: RequestContext) async throws {
    if let operation = context.operation { try policy.check(operation, context) }
    try await accountant.countRequest(of: context.caller)
  }

  /// Checks the model and the body. Unless the request is free, this also reserves tokens and
  /// money, which `GatewayService` settles.
  ///
  /// - Parameters:
  ///   - model: The client's name for the model, if the request has one.
  ///   - body: The request as the client sent it, if it is JSON.
  ///   - promptTokens: The estimated size of the prompt.
  ///   - serviceTier: The tier whose prices apply if no provider responds.
  /// - Throws: `APIError` with status 403 if the policy refuses, 429 for an exhausted token budget,
  ///   or what `Accountant.admit` throws.
  func admit(
    _ context: RequestContext, model: String? = nil, body: JSONNode? = nil, promptTokens: Int = 0,
    serviceTier: String? = nil
  ) async throws -> AdmittedRequest {
    let isMetered = context.operation?.isMetered == true
    context.call.model = model
    if model != nil || isMetered { try policy.check(model: model, of: context.caller) }
    if let body, policy.readsBodies(of: context.caller), context.operation?.isUncounted != true {
      try await CPUOffload.run(byteCount: body.byteCount) {
        try policy.check(body: body, of: context.caller)
      }
    }
    guard isMetered else { return AdmittedRequest(context, providers: providers) }
    context.caller.endUser =
      (body?.member("user") ?? body?.member("safety_identifier")
      ?? body?.member("metadata")?.member("user_id"))?.string
    let admission = try await accountant.admit(
      context.call, of: context.caller, cost: RequestCost(promptTokens: promptTokens, body: body),
      serviceTier: serviceTier, start: context.start)
    context.responseHeaders += admission.headers
    let tracker = try admission.tracker.get()
    context.usage = tracker
    context.call.span = GenAISpan.start(
      for: context.call, isAgent: context.wantsAgent, tracer: tracer)
    if let span = context.call.span { tracker.attach(span) }
    return AdmittedRequest(context, providers: providers)
  }
}
