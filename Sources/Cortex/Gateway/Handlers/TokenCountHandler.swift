import Accounting
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers

/// Serves `POST /v1/messages/count_tokens` from a provider that speaks the Messages API, or else
/// with a local estimate.
struct TokenCountHandler: Sendable {
  let budget: BudgetMiddleware
  let providers: ProviderPool

  func respond(to context: RequestContext) async throws -> Response {
    let request = try await context.parseBody { bytes, limits throws(APIError) in
      try GenerationRequest(parsing: bytes, as: .messages, limits: limits)
    }
    try await budget.admit(model: request.model, body: request.root, promptTokens: 0, context)
    if let count = try? await providerCount(request, context) { return .json(count) }
    try Task.checkCancellation()
    let estimate: JSONValue = ["input_tokens": .number("\(request.estimatedPromptTokens)")]
    return .json(estimate.encoded)
  }

  /// Returns `nil` or throws if no provider has counted the tokens.
  private func providerCount(
    _ request: GenerationRequest, _ context: RequestContext
  ) async throws -> [UInt8]? {
    var call = context.call
    call.allowsRetries = false
    var headers = providers.headers(forwarding: context.providerHeaders)
    headers.add(contentsOf: ForwardedHeaders.anthropicOptions(in: context.headers))
    headers.replaceOrAdd(name: "Content-Type", value: "application/json")
    let reply = try await providers.send(call) { sender in
      let model = sender.model
      let quirks = sender.provider.learned.quirks(for: model, account: context.caller.account)
      guard quirks.api(for: .messages, request: request.root) == .messages else {
        throw APIError.badGateway("The provider cannot count tokens.")
      }
      let body = ByteBuffer(bytes: try request.forwardedBody(model: model).bytes)
      return try await sender.send(call, headers: headers, body: body)
    }
    let body = try await reply.response.collect(upTo: 64 << 10)
    let bytes = Array(body.readableBytesView)
    let hasCount = try ProviderJSON.parse(bytes)?.member("input_tokens")?.integer != nil
    return reply.response.status == 200 && hasCount ? bytes : nil
  }
}
