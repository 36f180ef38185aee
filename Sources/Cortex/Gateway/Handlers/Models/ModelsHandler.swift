import Accounting
import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers

/// Serves `GET /v1/models` and `/v1/models/{id}` in OpenAI's or Anthropic's format, with the models
/// of all providers that the caller may use.
struct ModelsHandler: Sendable {
  private typealias Listing = Result<[ModelList.Model], any Error>

  /// The limit on all pages of one provider's list together.
  private static let maximumBytes = 16 << 20
  private static let maximumPages = 100
  private static let limits = JSONDocument.Limits(bytes: maximumBytes)

  let providers: ProviderPool

  func respond(to context: RequestContext) async throws -> Response {
    let headers = providers.headers(forwarding: context.providerHeaders)
    var call = context.call
    call.method = .GET
    // The gateway paginates, so Anthropic's parameters are not forwarded.
    if context.usesAnthropicFormat { call.query = nil }
    guard call.path == "models" else {
      let name = PercentEncoding.decodeText(call.path.dropFirst("models/".count).utf8) ?? ""
      guard context.caller.mayUse(name) else { throw APIError.modelNotFound(name) }
      let model = try await find(name, call, headers)
      return .json(context.usesAnthropicFormat ? ModelsPage.encoded(model) : model.openAIEntry)
    }
    let query = try ModelsQuery(context.call.query)
    let models = try await catalog(of: providers.candidates(for: nil), call, headers)
      .filter { context.caller.mayUse($0.id) }
    guard context.usesAnthropicFormat else { return .json(ModelCatalog.encoded(models)) }
    return .json(try ModelsPage(models, query).encoded)
  }

  /// Requests one model. Servers such as llama.cpp lack that path, so the lists are the fallback.
  private func find(
    _ name: String, _ call: ProviderCall, _ headers: HTTPHeaders
  ) async throws -> ModelList.Model {
    let candidates = try providers.candidates(for: name)
    do {
      return try await Self.withTimeout(among: candidates) {
        var call = call
        call.model = name
        let reply = try await get(call, from: nil, headers)
        let bytes = try await Self.body(of: reply, limit: Self.maximumBytes)
        guard let root = try? JSONDocument(parsing: bytes, limits: Self.limits).root,
          let model = ModelList.Model(root)
        else { throw APIError.badGateway("The provider's response is not a model.") }
        return model.renamed(to: name)
      }
    } catch {
      let list = ProviderCall(method: .GET, path: "models")
      let models = try? await catalog(of: candidates, list, headers)
      guard let model = models?.first(where: { $0.id == name }) else { throw error }
      return model
    }
  }

  /// Requests the providers' lists concurrently.
  ///
  /// - Throws: The first provider's error, if all fail and their configuration names no model.
  private func catalog(
    of candidates: [Provider], _ call: ProviderCall, _ headers: HTTPHeaders
  ) async throws -> [ModelList.Model] {
    let listings = await withTaskGroup(of: (Int, Listing).self) { group in
      for (index, provider) in candidates.enumerated() {
        group.addTask {
          do {
            let models = try await Self.withTimeout(among: candidates) {
              try await list(of: provider, call, headers)
            }
            return (index, .success(models))
          } catch {
            return (index, .failure(error))
          }
        }
      }
      var listings = [Listing](repeating: .success([]), count: candidates.count)
      for await (index, listing) in group { listings[index] = listing }
      return listings
    }
    var catalog = ModelCatalog()
    for (provider, listing) in zip(candidates, listings) {
      catalog.add((try? listing.get()) ?? [], of: provider.configuration)
    }
    if catalog.models.isEmpty, listings.allSatisfy({ (try? $0.get()) == nil }) {
      return try listings[0].get()
    }
    return catalog.models
  }

  private func list(
    of provider: Provider, _ call: ProviderCall, _ headers: HTTPHeaders
  ) async throws -> [ModelList.Model] {
    var call = call
    var models: [ModelList.Model] = []
    var remainingBytes = Self.maximumBytes
    for _ in 0..<Self.maximumPages {
      let bytes = try await Self.body(of: get(call, from: provider, headers), limit: remainingBytes)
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

  private func get(
    _ call: ProviderCall, from provider: Provider?, _ headers: HTTPHeaders
  ) async throws -> ProviderReply {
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

  /// The timeout is short if a slow provider would delay the models of others.
  private static func withTimeout<Value: Sendable>(
    among candidates: [Provider], _ operation: @escaping @Sendable () async throws -> Value
  ) async throws -> Value {
    do {
      return try await withDeadline(.now + .seconds(candidates.count > 1 ? 5 : 60), operation)
    } catch is DeadlineExceededError {
      throw APIError.providerTimedOut
    }
  }
}
