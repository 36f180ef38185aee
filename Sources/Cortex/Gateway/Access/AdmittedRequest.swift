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
/// Each method sends exactly what was admitted, and notes which provider has
/// responded, because that decides the price. Unless stated otherwise, it throws `APIError` if no
/// provider can serve the request, and `HTTPUpstreamError` if none responds.
struct AdmittedRequest<Request> {
  let request: Request
  private let context: RequestContext
  private let providers: ProviderPool

  init(_ request: Request, _ context: RequestContext, providers: ProviderPool) {
    self.request = request
    self.context = context
    self.providers = providers
  }

  /// Sends a generation request, in whichever API the provider speaks.
  func generate() async throws -> ProviderReply where Request == GenerationRequest {
    received(try await exchange(for: request.root).send(request))
  }

  /// Returns an agent's response, which calls the model once it is run.
  func agentRun(of agents: AgentFactory) async -> AgentRun where Request == AgentRequest {
    await AgentRun(
      request, agents: agents, exchange: exchange(for: request.chat.root), tracker: context.usage,
      caller: context.caller, logger: context.toolLogger, bodyReservation: context.body.reservation)
  }

  /// Forwards the request, with the provider's name for the model. An upload has no failover.
  func forward() async throws -> ProviderReply where Request == PassthroughBody {
    var call = context.call
    let source = context.body
    var headers = forwardedHeaders
    if call.path.hasPrefix("files") {
      // A file is of use only to a provider that has the client's API.
      let fitting = providers.providers.all.filter {
        $0.speaksOnlyMessages == context.usesAnthropicFormat
      }
      if call.method == .POST, !fitting.isEmpty { call.upstreams = fitting.map(\.name) }
      headers.add(contentsOf: ForwardedHeaders.anthropicOptions(in: context.headers))
    }
    let reply: ProviderReply
    switch request {
    case .json(let json):
      headers.replaceOrAdd(name: "Content-Type", value: "application/json")
      reply = try await providers.send(call, headers: headers) { model in
        try await CPUOffload.run(byteCount: source.count) {
          ByteBuffer(bytes: try json.upstreamBody(model: model))
        }
      }
    case .form(let form):
      reply = try await providers.send(call, headers: headers) { form.encoded(model: $0) }
    case .opaque(let bytes):
      reply = try await providers.send(call, headers: headers) { _ in bytes }
    case .upload:
      reply = try await providers.send(
        call, headers: headers, length: source.declaredLength, from: source)
      if context.endpoint == .audio {
        context.usage?.recordUpload(tokens: MediaEstimate.inputAudioTokens(bytes: source.count))
      }
    }
    return received(reply)
  }

  /// Asks a provider that speaks the Messages API for the size of a prompt, without retries.
  ///
  /// - Returns: Nil if no provider of the model speaks it.
  func countTokens() async throws -> ProviderReply? where Request == GenerationRequest {
    var call = context.call
    call.allowsRetries = false
    var headers = forwardedHeaders
    headers.add(contentsOf: ForwardedHeaders.anthropicOptions(in: context.headers))
    headers.replaceOrAdd(name: "Content-Type", value: "application/json")
    call.upstreams = try providers.providers.candidates(for: call).filter {
      let quirks = $0.learned.quirks(for: $0.upstreamName(of: call.model), account: call.account)
      return quirks.api(for: .messages, request: request.root) == .messages
    }.map(\.name)
    if call.upstreams == [] { return nil }
    return try await providers.send(call) { sender in
      let body = try request.forwardedBody(model: sender.model)
      return try await sender.send(
        call, headers: headers, body: ByteBuffer(bytes: body.bytes), parsedBody: body.root)
    }
  }

  /// Opens a realtime session on the client's event loop.
  ///
  /// - Throws: `APIError` if no provider serves the model, or the last one's `WebSocketError`.
  func openRealtime() async throws -> WebSocketChannel where Request == WebSocketUpgradeRequest {
    let (provider, channel) = try await providers.openRealtime(
      context.call, subprotocols: RealtimeSubprotocols.forwarded(request.subprotocols),
      clientHeaders: context.providerHeaders,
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
    context.placement = reply.placement
    context.responseHeaders.append(("cortex-upstream", reply.provider.name))
    context.log.providerRequestID = reply.response.header("x-request-id")
    context.usage?.recordProvider(reply.provider.name, reply: reply)
    // A refused request is free, even if the client leaves before the provider has said why.
    if reply.response.status >= 400 {
      context.outcome.recordFailure(
        APIError(providerStatus: reply.response.status, body: reply.errorBody ?? ByteBuffer()))
    }
    return reply
  }
}
