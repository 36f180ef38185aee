import Accounting
import LLMProtocols
import OTLP
import Providers

/// Checks that the caller may use the model, and reserves tokens and money in the caller's budgets.
///
/// The model and the prompt size are in the body, so each handler calls this once it has parsed it.
struct BudgetMiddleware: Sendable {
  let accountant: Accountant
  /// `nil` unless spans are exported.
  let tracer: OTLPTracer?

  /// - Throws: `APIError` with status 403 for a forbidden model, 429 for an exhausted token
  ///   budget, or what `Accountant.admit` throws.
  func admit(_ cost: RequestCost, isAgent: Bool = false, _ context: RequestContext) async throws {
    switch cost {
    case .unchecked: break
    case .free(let model): try authorize(model, context)
    case .metered(let model, let promptTokens, let outputTokens):
      try authorize(model, context)
      let admission = try await accountant.admit(
        context.call, of: context.caller,
        expected: TokenUsage(input: promptTokens, output: outputTokens), start: context.start)
      context.responseHeaders = admission.headers
      guard let tracker = admission.tracker else {
        throw APIError.rateLimited(
          "Your token budget is exhausted: see X-RateLimit-Reset and Retry-After.")
      }
      context.usage = tracker
      guard let span = GenAISpan.start(for: context.call, isAgent: isAgent, tracer: tracer) else {
        return
      }
      context.call.span = span
      tracker.attach(span)
    }
  }

  private func authorize(_ model: String?, _ context: RequestContext) throws(APIError) {
    context.call.model = model
    guard context.caller.mayUse(model) else {
      throw .forbidden(
        model.map { "You are not allowed to use the model \"\($0)\"." }
          ?? "Your API key is limited to certain models, so the request must name one.",
        param: "model")
    }
  }
}
