import LLMProtocols

/// Checks that the caller may use the model, and reserves tokens and money in the caller's budgets.
///
/// The model and the prompt size are in the body. So this innermost layer wraps the selected
/// handler, and runs between its `parse` and `execute` steps.
struct BudgetMiddleware: Sendable {
  let limiter: TokenLimiter
  let spend: SpendLimiter

  /// - Throws: `APIError` with status 403 for a forbidden model, 429 for an exhausted token
  ///   budget, or what `SpendLimiter.admit` throws.
  func handle<Handler: APIHandler>(
    _ context: RequestContext, next handler: Handler
  ) async throws -> Handler.Output {
    let (request, cost) = try await handler.parse(context)
    switch cost {
    case .unchecked: break
    case .free(let model): try authorize(model, context)
    case .metered(let model, let promptTokens, let outputTokens):
      try authorize(model, context)
      try await reserve(TokenUsage(input: promptTokens, output: outputTokens), context)
    }
    return try await handler.execute(request, context: context)
  }

  private func authorize(_ model: String?, _ context: RequestContext) throws(APIError) {
    context.call.model = model
    context.log.model = model
    guard context.caller.mayUse(model) else {
      throw .forbidden(
        model.map { "You are not allowed to use the model \"\($0)\"." }
          ?? "Your API key is limited to certain models, so the request must name one.",
        param: "model")
    }
  }

  private func reserve(_ expected: TokenUsage, _ context: RequestContext) async throws {
    let hold = try await spend.admit(context.caller, model: context.call.model, expected: expected)
    let admission: TokenLimiter.Admission
    do {
      admission = try await limiter.admit(context.caller, estimate: expected.input)
      context.writer.addHeaders(admission.headers)
      guard !admission.isRefused else {
        throw APIError.rateLimited(
          "Your token budget is exhausted: see X-RateLimit-Reset and Retry-After.")
      }
    } catch {
      if let hold { await spend.release(hold) }
      throw error
    }
    let limits = [admission.availableTokens, hold?.availableTokens]
    context.availableTokens = limits.compactMap { $0 }.min()
    context.call.span = GenAISpan.start(for: context)
    context.usage.begin(
      UsageRecord(
        endpoint: context.endpoint, model: context.call.model ?? "", user: context.caller.name,
        start: context.start, span: context.call.span, promptTokens: expected.input),
      reservation: admission.reservation, hold: hold)
  }
}
