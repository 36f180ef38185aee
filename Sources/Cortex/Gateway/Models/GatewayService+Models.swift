import Core
import HTTPClient
import HTTPServer
import JSON
import LLMProtocols
import NIOCore

extension GatewayService {
  /// `GET /v1/models` and `/v1/models/{id}` for clients of Anthropic's API: the provider's models
  /// in their shape, those that the caller may use.
  func models(_ call: ProviderCall, _ visit: inout Visit) async throws {
    let isList = call.path == "models"
    let query = isList ? try ModelsQuery(call.query) : ModelsQuery()
    var call = call
    // Pages are Anthropic's.
    call.query = nil
    if !isList { call.model = PercentEncoding.decodeText(call.path.dropFirst(7).utf8) }
    let answer = try await providers.send(call, headers: forwarded(visit.headers)) {
      _ throws(APIError) in nil
    }
    visit.provider = answer.provider.name
    let content = try await answer.response.collect(upTo: Self.longestList)
    guard answer.response.status < 400 else {
      return try await failed(answer.response, content, &visit)
    }
    let bytes = Array(content.readableBytesView)
    let caller = visit.caller
    let body: [UInt8]
    if isList {
      guard let list = try? ModelList(parsing: bytes, limits: Self.listLimits) else {
        throw APIError.badGateway("The provider's answer is no list of models.")
      }
      body = try ModelsPage(list.models.filter { caller.mayUse($0.id) }, query).encoded
    } else {
      guard let root = try? JSONDocument(parsing: bytes, limits: Self.listLimits).root,
        let model = ModelList.Model(root)
      else { throw APIError.badGateway("The provider's answer is no model.") }
      guard caller.mayUse(model.id) else { throw APIError.modelNotFound(model.id) }
      body = ModelsPage.encoded(model)
    }
    var head = newHead(200, &visit)
    head.add("content-type", "application/json")
    try await visit.exchange.answer(head, ByteBuffer(bytes: body))
  }

  private static let longestList = 16 << 20
  private static let listLimits = JSONDocument.Limits(bytes: longestList)
}
