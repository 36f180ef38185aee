import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import Providers

/// Serves `POST /v1/messages/count_tokens` from a provider that speaks the Messages API, or else
/// with a local estimate. A provider's refusal is passed on.
struct TokenCountHandler: Sendable {
  let admission: AdmissionControl

  func respond(to context: RequestContext) async throws -> Response {
    let request = try await context.parseBody { bytes, limits throws(APIError) in
      try GenerationRequest(parsing: bytes, as: .messages, limits: limits)
    }
    let admitted = try await admission.admit(request, context)
    if let reply = try await admitted.countTokens() {
      let response = reply.response
      let body = try await response.collect(upTo: 64 << 10)
      let error = APIError(providerStatus: response.status, body: body)
      // Many servers imitate the Messages API without this path.
      if response.status >= 400,
        ![404, 405, 501].contains(response.status) || error.error.isMissingModel
      {
        return .providerError(
          status: response.status, headers: response.headers, body: body, context: context)
      }
      let bytes = Array(buffer: body)
      if (try? ProviderJSON.parse(bytes))?.member("input_tokens")?.wholeNumber != nil {
        return .json(bytes)
      }
    }
    context.responseHeaders.append(("cortex-estimated", "true"))
    let estimate: JSONValue = ["input_tokens": .number("\(request.estimatedPromptTokens)")]
    return .json(estimate.encoded)
  }
}
