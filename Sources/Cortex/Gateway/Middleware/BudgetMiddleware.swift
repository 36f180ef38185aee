import Accounting
import JSON
import LLMProtocols
import OTLP
import Providers

/// Checks that the caller may use the model, and reserves tokens and money in the caller's budgets.
///
/// The model and the prompt size are in the body, so each handler calls this once it has parsed it.
struct BudgetMiddleware: Sendable {
  let accountant: Accountant
  let policy: AccessPolicy
  /// `nil` unless spans are exported.
  let tracer: OTLPTracer?

  /// - Parameters:
  ///   - body: The request as the client sent it, if it is JSON.
  ///   - promptTokens: The estimated size of the prompt.
  /// - Throws: `APIError` with status 403 if the policy refuses, 429 for an exhausted token budget,
  ///   or what `Accountant.admit` throws.
  func admit(
    model: String?, body: JSONNode? = nil, promptTokens: Int, isAgent: Bool = false,
    _ context: RequestContext
  ) async throws {
    context.call.model = model
    if model != nil || context.operation?.isMetered == true {
      try policy.check(model: model, of: context.caller)
    }
    if let body, policy.readsBodies(of: context.caller), context.operation?.isUncounted != true {
      try await CPUOffload.run(byteCount: body.byteCount) {
        try policy.check(body: body, of: context.caller)
      }
    }
    guard context.operation?.isMetered == true else { return }
    context.caller.endUser =
      (body?.member("user") ?? body?.member("safety_identifier")
      ?? body?.member("metadata")?.member("user_id"))?.string
    let admission = try await accountant.admit(
      context.call, of: context.caller, cost: RequestCost(promptTokens: promptTokens, body: body),
      start: context.start)
    context.responseHeaders += admission.headers
    let tracker = try admission.tracker.get()
    context.usage = tracker
    context.call.span = GenAISpan.start(for: context.call, isAgent: isAgent, tracer: tracer)
    if let span = context.call.span { tracker.attach(span) }
  }
}
