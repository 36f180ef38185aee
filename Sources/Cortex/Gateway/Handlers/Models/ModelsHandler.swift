import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore

/// Serves `GET /v1/models` and `/v1/models/{id}` in Anthropic's format, limited to the models that
/// the caller may use.
struct ModelsHandler: Sendable {
  private static let maximumBytes = 16 << 20
  private static let limits = JSONDocument.Limits(bytes: maximumBytes)

  let providers: ProviderPool

  func respond(to context: RequestContext) async throws -> Response {
    var call = context.call
    let isList = call.path == "models"
    // The gateway paginates; the provider does not know Anthropic's parameters.
    let query = try ModelsQuery(isList ? call.query : nil)
    call.query = nil
    if !isList {
      call.model = PercentEncoding.decodeText(call.path.dropFirst("models/".count).utf8)
    }
    let reply = try await providers.send(
      call, headers: providers.headers(forwarding: context.headers)
    ) { _ throws(APIError) in nil }
    context.log.provider = reply.provider.name
    let response = reply.response
    let body = try await response.collect(upTo: Self.maximumBytes)
    guard response.status < 400 else {
      return .providerError(
        status: response.status, headers: response.headers, body: body, context: context)
    }
    let bytes = Array(body.readableBytesView)
    if isList {
      guard let list = try? ModelList(parsing: bytes, limits: Self.limits) else {
        throw APIError.badGateway("The provider's response is not a list of models.")
      }
      return .json(
        try ModelsPage(list.models.filter { context.caller.mayUse($0.id) }, query).encoded)
    }
    guard let root = try? JSONDocument(parsing: bytes, limits: Self.limits).root,
      let model = ModelList.Model(root)
    else { throw APIError.badGateway("The provider's response is not a model.") }
    guard context.caller.mayUse(model.id) else { throw APIError.modelNotFound(model.id) }
    return .json(ModelsPage.encoded(model))
  }
}
