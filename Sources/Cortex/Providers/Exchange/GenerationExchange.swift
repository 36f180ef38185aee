import Core
import HTTPClient
package import JSON
package import LLMProtocols
import NIOCore
package import NIOHTTP1

/// Sends a generation request to a provider in the form that the provider accepts.
///
/// The request is forwarded if the provider speaks the client's API, and translated otherwise. If
/// the provider refuses it for a recognised reason, it is adapted and sent again. A refusal has no
/// output and no usage, so nothing is repeated or charged twice.
package struct GenerationExchange: Sendable {
  /// The statuses with which providers refuse the form of a request. llama-server reports errors
  /// of its chat template as 500.
  private static let refusalStatuses = [400, 404, 405, 422, 500, 501]
  private static let maximumAdaptations = 5
  private static let maximumErrorBytes = 1 << 20

  package var call: ProviderCall
  /// Whether the requests have already been translated from the client's API, for an agent.
  package var receivesTranslations = false
  private let headers: HTTPHeaders
  private let clientHeaders: HTTPHeaders
  private let pool: ProviderPool

  /// - Parameters:
  ///   - call: The request, without its headers and body.
  ///   - body: Decides the affinity and whether to retry, for all requests of this exchange.
  ///   - clientHeaders: The client's headers. Those that a provider may see are forwarded.
  ///   - pool: Where to send the requests.
  package init(
    _ call: ProviderCall, body: JSONNode, clientHeaders: HTTPHeaders, pool: ProviderPool
  ) async {
    var headers = pool.headers(forwarding: clientHeaders)
    if headers["content-type"] != ["application/json"] {
      headers.replaceOrAdd(name: "Content-Type", value: "application/json")
    }
    self.call = call
    self.headers = headers
    self.clientHeaders = clientHeaders
    self.pool = pool
    // OpenAI's cheaper tier often has no capacity, which says nothing about the other tiers.
    self.call.allowsRetries = body.member("service_tier")?.isString("flex") != true
    guard pool.providers.hasSeveralRoutes else { return }
    self.call.affinity = await CPUOffload.run(byteCount: body.byteCount) {
      Affinity(request: body, headers: clientHeaders, caller: call.account)
    }
  }

  /// Returns once a provider has sent a response head that ends the failover.
  ///
  /// - Throws: Status 400 if the request cannot be translated for any provider of its model, and
  ///   what ``ProviderPool/send(_:to:exchange:)`` throws.
  package func send(_ request: GenerationRequest) async throws -> ProviderReply {
    try await pool.send(call) { try await send(request, with: $0) }
  }

  /// Returns the longest prompt that all providers of the model are known to accept, in tokens.
  package func inputLimit() async -> Int? {
    var limits: [Int?] = []
    for provider in (try? pool.providers.candidates(for: call)) ?? [] {
      limits.append(await pool.limits(of: call.model, at: provider, needing: \.input).input)
    }
    return limits.compactMap { $0 }.min()
  }

  /// Sends the request to one provider.
  func send(_ request: GenerationRequest, with sender: ProviderSender) async throws -> ProviderReply
  {
    let quirks = sender.provider.learned.quirks(
      for: sender.model, account: call.account,
      facts: pool.facts(of: call.model, at: sender.provider))
    return try await send(request, quirks, with: sender)
  }

  /// Repairs and repeats a request for as long as the provider's errors show how.
  private func send(
    _ request: GenerationRequest, _ quirks: ProviderQuirks, with sender: ProviderSender
  ) async throws -> ProviderReply {
    var prepared = try await prepare(request, for: sender, quirks)
    var reply = try await send(prepared, with: sender)
    for _ in 0..<Self.maximumAdaptations {
      guard let body = reply.errorBody else { break }
      let error = APIError(providerStatus: reply.response.status, body: body)
      guard
        let adapted = prepared.quirks.adapted(
          to: error, request: prepared.body.root, api: prepared.api,
          isTranslated: prepared.translation != nil || receivesTranslations)
      else { break }
      // If the repair is only a guess and cannot be made, the provider's own error says more.
      let next =
        adapted.lasting == prepared.quirks.lasting
        ? try? await prepare(request, for: sender, adapted)
        : try await prepare(request, for: sender, adapted)
      guard let next, next.api != prepared.api || next.body.bytes != prepared.body.bytes else {
        break
      }
      prepared = next
      reply = try await send(prepared, with: sender)
    }
    if prepared.needsServerCheck, let known = try await prepared.identifyServer(of: reply) {
      reply.response.close()
      sender.provider.learned.remember(known, for: sender.model, account: call.account)
      return try await send(request, known, with: sender)
    }
    // A provider that cannot compact may still have the rest of the Responses API.
    if prepared.quirks != quirks, reply.response.status < 300, !request.isCompaction {
      sender.provider.learned.remember(prepared.quirks, for: sender.model, account: call.account)
      sender.provider.monitor.recordAdaptations(
        prepared.quirks.adaptations(since: quirks), model: sender.model)
    }
    return reply
  }

  private func prepare(
    _ request: GenerationRequest, for sender: ProviderSender, _ quirks: ProviderQuirks
  ) async throws(APIError) -> PreparedRequest {
    // Chat Completions is the one API in which all local servers obey a schema.
    let api =
      quirks.ignoresToolChoice && quirks.apis.contains(.chat) && request.requiresToolCall
      ? .chat : quirks.api(for: request.api, request: request.root)
    var limits = ModelLimits()
    if api == .messages, request.api != api, !request.limitsOutput {
      limits = await pool.limits(of: call.model, at: sender.provider, needing: \.output)
    }
    // A translation to Messages also parses the arguments of tool calls, which are inside strings.
    let size = max(
      request.root.byteCount * (api == .messages && request.api != api ? 4 : 1),
      request.root.document.valueCount * CPUOffload.bytesPerValue)
    return try await CPUOffload.run(byteCount: size) { () throws(APIError) in
      try PreparedRequest(
        request, for: api, quirks: quirks, model: sender.model, limits: limits,
        isTranslated: receivesTranslations)
    }
  }

  /// Sends the request, and reads the body of a response that may be a refusal.
  private func send(
    _ request: PreparedRequest, with sender: ProviderSender
  ) async throws -> ProviderReply {
    var call = call
    var headers = headers
    call.path = request.path
    if request.translation != nil {
      call.query = nil
    } else if request.api == .messages {
      headers.add(contentsOf: ForwardedHeaders.anthropicOptions(in: clientHeaders))
    }
    let response = try await sender.response(
      to: call, headers: headers, body: .bytes([ByteBuffer(bytes: request.body.bytes)]),
      parsedBody: request.body.root)
    var errorBody: ByteBuffer?
    if Self.refusalStatuses.contains(response.status) {
      // The status alone still tells the client what happened.
      errorBody = (try? await response.collect(upTo: Self.maximumErrorBytes)) ?? ByteBuffer()
    }
    return ProviderReply(
      response, from: sender, to: call, request: request, errorBody: errorBody)
  }
}
