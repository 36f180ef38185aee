import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import Providers

/// Serves `POST /v1/messages/count_tokens` from a provider that speaks the Messages API, or else
/// with a local estimate.
struct TokenCountHandler: Sendable {
  let admission: AdmissionControl

  func respond(to context: RequestContext) async throws -> Response {
    let request = try await context.parseBody { bytes, limits throws(APIError) in
      try GenerationRequest(parsing: bytes, as: .messages, limits: limits)
    }
    let admitted = try await admission.admit(request, context)
    if let count = try? await count(in: admitted.countTokens()) { return .json(count) }
    try Task.checkCancellation()
    let estimate: JSONValue = ["input_tokens": .number("\(request.estimatedPromptTokens)")]
    return .json(estimate.encoded)
  }

  /// Returns the provider's body. It returns `nil` or throws unless that is a count.
  private func count(in reply: ProviderReply) async throws -> [UInt8]? {
    let body = try await reply.response.collect(upTo: 64 << 10)
    let bytes = Array(body.readableBytesView)
    let hasCount = try ProviderJSON.parse(bytes)?.member("input_tokens")?.integer != nil
    return reply.response.status == 200 && hasCount ? bytes : nil
  }
}
