import Core
import HTTPClient
import JSON
package import LLMProtocols
import NIOCore
package import NIOHTTP1

/// Reads the models that providers offer, in OpenAI's or Anthropic's format.
///
/// Its methods throw `APIError` for an error or an invalid response, and `HTTPUpstreamError` if
/// there is none.
package struct ModelClient: Sendable {
  /// The limit on all pages of one provider's list together.
  private static let maximumBytes = 16 << 20
  private static let maximumPages = 100
  private static let limits = JSONDocument.Limits(bytes: maximumBytes)

  private let clientCall: ProviderCall
  private let headers: HTTPHeaders
  private let providers: ProviderPool

  /// - Parameter call: The client's request, whose path may name a model.
  package init(_ call: ProviderCall, clientHeaders: HTTPHeaders, providers: ProviderPool) {
    clientCall = call
    headers = providers.headers(forwarding: clientHeaders)
    self.providers = providers
  }

  /// Requests the model that the client's path names, from the providers that serve it.
  package func model(named name: String, query: String?) async throws -> ModelList.Model {
    var call = call(path: clientCall.path, query: query)
    call.model = name
    let bytes = try await Self.body(of: get(call, from: nil), limit: Self.maximumBytes)
    guard let root = try? JSONDocument(parsing: bytes, limits: Self.limits).root,
      let model = ModelList.Model(root)
    else { throw APIError.badGateway("The provider's response is not a model.") }
    return model.renamed(to: name)
  }

  /// Requests all pages of one provider's list.
  package func models(of provider: Provider, query: String?) async throws -> [ModelList.Model] {
    var call = call(path: "models", query: query)
    var models: [ModelList.Model] = []
    var remainingBytes = Self.maximumBytes
    for _ in 0..<Self.maximumPages {
      let bytes = try await Self.body(of: get(call, from: provider), limit: remainingBytes)
      remainingBytes -= bytes.count
      guard let page = try? ModelList(parsing: bytes, limits: Self.limits) else {
        throw APIError.badGateway("The provider's response is not a list of models.")
      }
      models += page.models
      let query = page.nextPageAfter.map { "limit=1000&after_id=\(PercentEncoding.encode($0))" }
      guard let query, query != call.query else { break }
      call.query = query
    }
    // Gemini lists `models/NAME`, but its clients request `NAME`.
    guard provider.profile.name == "gemini" else { return models }
    return models.map { $0.renamed(to: String($0.id.trimmingPrefix("models/"))) }
  }

  /// Completes the limits of a model, which has the client's name, as far as they are known.
  package func limits(of model: ModelList.Model, at provider: Provider) -> ModelLimits {
    providers.knownLimits(of: model.id, at: provider, listed: model.limits)
  }

  private func call(path: String, query: String?) -> ProviderCall {
    var call = ProviderCall(method: .GET, path: path, query: query)
    call.account = clientCall.account
    call.allowsRetries = clientCall.allowsRetries
    return call
  }

  private func get(_ call: ProviderCall, from provider: Provider?) async throws -> ProviderReply {
    try await providers.send(call, to: provider) { sender in
      var call = call
      if let name = sender.model, name != call.model {
        call.path = "models/\(PercentEncoding.encode(name, keepsSlash: true))"
      }
      let reply = try await sender.send(call, headers: headers, body: nil)
      guard [400, 401].contains(reply.response.status), sender.provider.profile == .generic
      else { return reply }
      // An unknown provider may speak the Messages API, which has other headers.
      reply.response.close()
      var headers = headers
      headers.add(name: "anthropic-version", value: Provider.anthropicVersion)
      return try await sender.send(call, headers: headers, body: nil)
    }
  }

  /// - Throws: The provider's error, if the response is one.
  private static func body(of reply: ProviderReply, limit: Int) async throws -> [UInt8] {
    let response = reply.response
    let body = try await response.collect(upTo: limit)
    guard response.status >= 400 else { return Array(body.readableBytesView) }
    var error = APIError(providerStatus: response.status, body: body)
    error.retryAfter = response.retryAfter
    throw error
  }
}
