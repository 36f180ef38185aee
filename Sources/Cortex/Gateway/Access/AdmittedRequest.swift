import Accounting
import AgentService
import HTTPClient
import HTTPServer
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers
import WebSocket

/// A request that `AdmissionControl` has admitted, and a handler's only way to reach a provider.
/// Confined to the request's task.
///
/// Each method sends the request for the model that was admitted, and notes which provider has
/// responded, because that decides the price. Unless stated otherwise, it throws `APIError` if no
/// provider can serve the request, and `HTTPUpstreamError` if none responds.
struct AdmittedRequest {
  private let context: RequestContext
  private let providers: ProviderPool

  init(_ context: RequestContext, providers: ProviderPool) {
    self.context = context
    self.providers = providers
  }

  /// Reads the providers' models. Unlike the request itself, it can be shared between tasks.
  var modelClient: ModelClient {
    ModelClient(context.call, clientHeaders: context.providerHeaders, providers: providers)
  }

  /// Sends a generation request, in whichever API the provider speaks.
  func generate(_ request: GenerationRequest) async throws -> ProviderReply {
    received(try await exchange(for: request.root).send(request))
  }

  /// Returns an agent's response, which calls the model once it is run.
  func agentRun(_ request: AgentRequest, agents: AgentFactory) async -> AgentRun {
    await AgentRun(
      request, agents: agents, exchange: exchange(for: request.chat.root), tracker: context.usage,
      owner: context.caller.budgetKey, bodyReservation: context.body.reservation)
  }

  /// Forwards the request, with failover.
  ///
  /// - Parameters:
  ///   - isJSON: Whether to label the body as JSON, whatever the client has called it.
  ///   - body: Returns the body, given a provider's name for the model.
  func forward(
    isJSON: Bool = false, body: (_ model: String?) async throws -> ByteBuffer?
  ) async throws -> ProviderReply {
    var headers = forwardedHeaders
    if isJSON { headers.replaceOrAdd(name: "Content-Type", value: "application/json") }
    return received(try await providers.send(context.call, headers: headers, body: body))
  }

  /// Forwards the client's body as it arrives, which allows no failover.
  func upload() async throws -> ProviderReply {
    let body = context.body
    let reply = try await providers.send(
      context.call, headers: forwardedHeaders, length: body.declaredLength, from: body)
    if context.endpoint == .audio { context.usage?.recordAudioUpload(bytes: body.count) }
    return received(reply)
  }

  /// Asks a provider that speaks the Messages API for the size of a prompt, without retries.
  func countTokens(of request: GenerationRequest) async throws -> ProviderReply {
    var call = context.call
    call.allowsRetries = false
    var headers = forwardedHeaders
    headers.add(contentsOf: ForwardedHeaders.anthropicOptions(in: context.headers))
    headers.replaceOrAdd(name: "Content-Type", value: "application/json")
    return try await providers.send(call) { sender in
      let quirks = sender.provider.learned.quirks(for: sender.model, account: call.account)
      guard quirks.api(for: .messages, request: request.root) == .messages else {
        throw APIError.badGateway("The provider cannot count tokens.")
      }
      let body = ByteBuffer(bytes: try request.forwardedBody(model: sender.model).bytes)
      return try await sender.send(call, headers: headers, body: body)
    }
  }

  /// Opens a realtime session on the client's event loop.
  ///
  /// - Throws: `APIError` if no provider serves the model, or the last one's `WebSocketError`.
  func openRealtime(subprotocols: [String]) async throws -> WebSocketChannel {
    let (provider, channel) = try await providers.openRealtime(
      context.call, subprotocols: subprotocols, clientHeaders: context.providerHeaders,
      on: context.exchange.channel.eventLoop)
    context.log.provider = provider.name
    context.usage?.recordProvider(provider.name)
    return channel
  }

  private var forwardedHeaders: HTTPHeaders {
    providers.headers(forwarding: context.providerHeaders)
  }

  private func exchange(for body: JSONNode) async -> GenerationExchange {
    await GenerationExchange(
      context.call, body: body, clientHeaders: context.providerHeaders, pool: providers)
  }

  /// Notes who serves the request, and frees the client's body, which no failover needs now.
  private func received(_ reply: ProviderReply) -> ProviderReply {
    context.body.release()
    context.log.provider = reply.provider.name
    context.log.providerRequestID = reply.response.header("x-request-id")
    context.usage?.recordProvider(reply.provider.name, serviceTier: reply.serviceTier)
    // A refused request is free, even if the client leaves before the provider has said why.
    if reply.response.status >= 400 {
      context.outcome.recordFailure(
        APIError(providerStatus: reply.response.status, body: reply.errorBody ?? ByteBuffer()))
    }
    return reply
  }
}
