import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1

/// Sends a generation request to a provider in the form that the provider accepts.
///
/// The request is forwarded if the provider speaks the client's API, and translated otherwise. If
/// the provider refuses it for a recognised reason, it is adapted and sent again. A refusal has no
/// output and no usage, so nothing is repeated or charged twice.
struct GenerationExchange: Sendable {
  /// The statuses with which providers refuse the form of a request. llama-server reports errors
  /// of its chat template as 500.
  private static let refusalStatuses = [400, 404, 405, 422, 500, 501]
  private static let maximumAdaptations = 5
  private static let maximumErrorBytes = 1 << 20

  /// A request as it goes to one provider.
  private final class Prepared {
    let api: ModelAPI
    let body: JSONDocument
    let translation: Translation?
    let ignoredFields: [String]

    init(api: ModelAPI, body: JSONDocument, translation: Translation?, ignoredFields: [String]) {
      self.api = api
      self.body = body
      self.translation = translation
      self.ignoredFields = ignoredFields
    }
  }

  var call: ProviderCall
  /// Whether the requests have already been translated from the client's API, for an agent.
  var receivesTranslations = false
  /// The client's name for the model, and the ID of a translated response.
  private let identity: ResponseIdentity
  private let headers: HTTPHeaders
  private let clientHeaders: HTTPHeaders
  /// The service tier that replaces the client's, if any.
  private let tier: String?
  private let providers: ProviderPool
  private let account: String

  init(_ call: ProviderCall, tier: String?, providers: ProviderPool, context: RequestContext) {
    var headers = providers.headers(forwarding: context.headers)
    headers.replaceOrAdd(name: "Content-Type", value: "application/json")
    self.call = call
    self.headers = headers
    self.tier = tier
    self.providers = providers
    account = context.caller.account
    clientHeaders = context.headers
    identity = ResponseIdentity(model: call.model)
  }

  /// Returns once a provider has sent a response head that ends the failover.
  ///
  /// - Throws: Status 400 if the request cannot be translated for any provider of its model, and
  ///   what `ProviderPool.send(_:to:exchange:)` throws.
  func send(_ request: GenerationRequest) async throws -> ProviderReply {
    try await providers.send(call) { try await send(request, with: $0) }
  }

  private func send(
    _ request: GenerationRequest, with sender: ProviderSender
  ) async throws -> ProviderReply {
    let provider = sender.provider
    let model = provider.upstreamName(of: call.model)
    let known = provider.learned.quirks(for: model, account: account)
    let prepared = try await prepare(request, model: model, known)
    let reply = try await send(prepared, with: sender)
    guard reply.errorBody == nil else {
      return try await adapt(request, refused: (known, prepared, reply), with: sender)
    }
    reply.repairsResponsesEvents = known.repairsResponsesEvents
    return reply
  }

  /// Repairs and repeats a request for as long as the provider's errors show how.
  private func adapt(
    _ request: GenerationRequest, refused: (ProviderQuirks, Prepared, ProviderReply),
    with sender: ProviderSender
  ) async throws -> ProviderReply {
    var (quirks, prepared, reply) = refused
    let (provider, known) = (sender.provider, quirks)
    let model = provider.upstreamName(of: call.model)
    for _ in 0..<Self.maximumAdaptations {
      guard let body = reply.errorBody else { break }
      let error = APIError(providerStatus: reply.response.status, body: body)
      guard
        let adapted = quirks.adapted(
          to: error, request: prepared.body.root, api: prepared.api,
          isTranslated: prepared.translation != nil || receivesTranslations)
      else { break }
      // If the repair is only a guess and cannot be made, the provider's own error says more.
      let next =
        adapted.lasting == quirks.lasting
        ? try? await prepare(request, model: model, adapted)
        : try await prepare(request, model: model, adapted)
      guard let next, next.api != prepared.api || next.body.bytes != prepared.body.bytes else {
        break
      }
      (quirks, prepared) = (adapted, next)
      reply = try await send(prepared, with: sender)
    }
    if quirks != known, reply.response.status < 300 {
      provider.learned.remember(quirks, for: model, account: account)
      sender.monitor.recordAdaptations(
        quirks.adaptations(since: known), of: provider.name, model: model)
    }
    reply.repairsResponsesEvents = quirks.repairsResponsesEvents
    return reply
  }

  private func prepare(
    _ request: GenerationRequest, model: String?, _ quirks: ProviderQuirks
  ) async throws(APIError) -> Prepared {
    let api = quirks.api(for: request.api, request: request.root)
    // A translation to Messages also parses the arguments of tool calls, which are inside strings.
    let size = max(
      request.root.byteCount * (api == .messages && request.api != api ? 4 : 1),
      request.root.document.valueCount * CPUOffload.bytesPerValue)
    return try await CPUOffload.run(byteCount: size) { () throws(APIError) in
      let body: JSONDocument
      var translation: Translation?
      if api == request.api {
        body = try request.forwardedBody(model: model, serviceTier: tier)
      } else {
        (body, translation) = try request.translatedBody(
          to: api, model: model, serviceTier: tier, identity: identity)
      }
      let repaired = try quirks.repair(
        body, api: api, isTranslated: translation != nil || receivesTranslations)
      let removed = repaired.map { Self.fields(of: body.root, missingIn: $0.root) } ?? []
      return Prepared(
        api: api, body: repaired ?? body, translation: translation,
        ignoredFields: (translation?.ignoredFields ?? []) + removed)
    }
  }

  /// Returns the top-level fields that a repair removed. A renamed token limit does not count.
  private static func fields(of original: JSONNode, missingIn repaired: JSONNode) -> [String] {
    let limits = ["max_tokens", "max_completion_tokens"]
    var kept = Set(repaired.members.map(\.key))
    if !kept.isDisjoint(with: limits) { kept.formUnion(limits) }
    return original.members.map(\.key).filter { !kept.contains($0) }
  }

  /// Sends the request, and reads the body of a response that may be a refusal.
  private func send(_ request: Prepared, with sender: ProviderSender) async throws -> ProviderReply
  {
    var call = call
    var headers = headers
    call.path = request.api.path
    if request.translation != nil {
      call.query = nil
    } else if request.api == .messages {
      headers.add(contentsOf: ForwardedHeaders.anthropicOptions(in: clientHeaders))
    }
    let body = ByteBuffer(bytes: request.body.bytes)
    let reply = try await sender.send(
      call, headers: headers, body: body, parsedBody: request.body.root)
    (reply.translation, reply.ignoredFields) = (request.translation, request.ignoredFields)
    reply.serviceTier = request.body.root.member("service_tier")?.string
    if Self.refusalStatuses.contains(reply.response.status) {
      // The status alone still tells the client what happened.
      reply.errorBody = (try? await reply.response.collect(upTo: Self.maximumErrorBytes)) ?? .init()
    }
    return reply
  }
}

extension ResponseIdentity {
  /// Creates an identity with a random ID and the current time.
  init(model: String?) {
    self.init(id: RandomID().text, model: model, created: SystemTime().unixSeconds)
  }
}
