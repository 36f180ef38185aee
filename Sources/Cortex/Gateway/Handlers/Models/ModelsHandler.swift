import Accounting
import AgentService
import Core
import LLMProtocols
import NIOHTTP1
import Providers

/// Serves `GET /v1/models` and `/v1/models/{id}` in OpenAI's or Anthropic's format, with the models
/// of all providers that the caller may use, and their agents.
struct ModelsHandler: Sendable {
  private typealias Listing = Result<[ModelList.Model], any Error>

  let admission: AdmissionControl
  let providers: ProviderSet
  let agents: AgentFactory
  let users: UserDirectory

  func respond(to context: RequestContext) async throws -> Response {
    let client = admission.admitListing(context)
    let path = context.call.path
    // The gateway paginates, so Anthropic's parameters are not forwarded.
    let forwardedQuery = context.usesAnthropicFormat ? nil : context.call.query
    let audience = users.audience(of: context.caller)
    func isListed(_ model: String, as kind: AgentKind?) -> Bool {
      audience.contains { caller in
        caller.mayUse(model)
          && kind.flatMap { agents.refusal(of: model, as: $0, for: caller) } == nil
      }
    }
    guard path == "models" else {
      let name = PercentEncoding.decodeText(path.dropFirst("models/".count).utf8) ?? ""
      let agent = AgentKind.named(name)
      guard isListed(agent?.model ?? name, as: agent?.kind) else {
        throw APIError.modelNotFound(name)
      }
      var model = try await find(agent?.model ?? name, query: forwardedQuery, client)
      if let agent { model = Self.agent(agent.kind, of: model) }
      return .json(context.usesAnthropicFormat ? ModelsPage.encoded(model) : model.openAIEntry)
    }
    let query = try ModelsQuery(context.call.query)
    let candidates = providers.all
    var models = try await mergedList(of: candidates, query: forwardedQuery, client)
      .filter { isListed($0.id, as: nil) }
    models += AgentKind.allCases.flatMap { kind in
      models.filter { isListed($0.id, as: kind) }.map { Self.agent(kind, of: $0) }
    }
    guard context.usesAnthropicFormat else { return .json(MergedModelList.encoded(models)) }
    return .json(try ModelsPage(models, query).encoded)
  }

  /// The provider's other fields are left out, because a front end would show its name for the model.
  private static func agent(_ kind: AgentKind, of model: ModelList.Model) -> ModelList.Model {
    var agent = ModelList.Model(
      id: kind.rawValue + model.id, created: model.created ?? 0, owner: "cortex-api")
    agent.limits = model.limits
    return agent
  }

  /// Requests one model. Servers such as llama.cpp lack that path, so the lists are the fallback.
  private func find(
    _ name: String, query: String?, _ client: ModelClient
  ) async throws -> ModelList.Model {
    let candidates = try providers.candidates(
      for: ProviderCall(method: .GET, path: "models", model: name))
    do {
      var model = try await Self.withTimeout(among: candidates) {
        try await client.model(named: name, query: query)
      }
      model.limits = client.limits(of: model, at: candidates[0])
      return model
    } catch {
      let models = try? await mergedList(of: candidates, query: nil, client)
      guard let model = models?.first(where: { $0.id == name }) else { throw error }
      return model
    }
  }

  /// Requests the providers' lists concurrently.
  ///
  /// - Throws: The first provider's error, if all fail and their configuration names no model.
  private func mergedList(
    of candidates: [Provider], query: String?, _ client: ModelClient
  ) async throws -> [ModelList.Model] {
    let listings = await withTaskGroup(of: (Int, Listing).self) { group in
      for (index, provider) in candidates.enumerated() {
        group.addTask {
          do {
            let models = try await Self.withTimeout(among: candidates) {
              try await client.models(of: provider, query: query)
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
    var merged = MergedModelList()
    for (provider, listing) in zip(candidates, listings) {
      merged.add((try? listing.get()) ?? [], of: provider, client: client)
    }
    if merged.models.isEmpty, listings.allSatisfy({ (try? $0.get()) == nil }) {
      return try listings[0].get()
    }
    return merged.models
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
