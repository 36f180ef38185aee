import HTTPClient
import HTTPServer
import JSON
import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1
import OTLP
import ServiceKit

extension GatewayService {
  /// `POST /v1/chat/completions`.
  func chat(_ call: ProviderCall, _ visit: inout Visit) async throws {
    let (answer, model, includesUsage) = try await askForChat(call, &visit)
    visit.releaseBody()
    let promptTokens = visit.bill?.promptTokens ?? 0
    if Self.isStream(answer.response) {
      let events = ChatEvents(hidesUsage: !includesUsage, model: model)
      try await stream(answer.response, events, promptTokens: promptTokens, &visit)
    } else {
      try await whole(answer.response, model: model, promptTokens: promptTokens, &visit)
    }
  }

  /// A function of its own, so that nothing of the request is there while its answer comes.
  ///
  /// - Returns: with the answer the model as the client calls it, if the provider calls it otherwise,
  ///   and whether the client wants to know the usage.
  private func askForChat(
    _ call: ProviderCall, _ visit: inout Visit
  ) async throws -> (answer: Providers.Answer, model: String?, includesUsage: Bool) {
    let bytes = try await body(&visit)
    let (request, estimate) = try await LongWork.run(on: bytes.count) { () throws(APIError) in
      let request = try ChatCompletionRequest(parsing: bytes, limits: requestLimits)
      return (request, request.estimatedPromptTokens)
    }
    var call = call
    call.model = request.model ?? defaultModel
    try await admit(model: call.model, estimate: estimate, &visit)
    let answer = try await ask(
      call, tier: request.serviceTier, effort: request.reasoningEffort,
      isStreamed: request.isStreaming, &visit
    ) { provider, tier throws(APIError) in
      try await LongWork.run(on: bytes.count) { () throws(APIError) in
        ByteBuffer(
          bytes: try request.upstreamBody(
            .init(model: provider.name(of: call.model), serviceTier: tier)))
      }
    }
    return (
      answer, answer.provider.isRenaming(call.model) ? call.model : nil, request.includesUsage
    )
  }

  /// `POST /v1/responses`.
  func responses(_ call: ProviderCall, _ visit: inout Visit) async throws {
    let (answer, model) = try await askForResponse(call, &visit)
    visit.releaseBody()
    let promptTokens = visit.bill?.promptTokens ?? 0
    if Self.isStream(answer.response) {
      try await stream(answer.response, ResponsesEvents(), promptTokens: promptTokens, &visit)
    } else {
      try await whole(answer.response, model: model, promptTokens: promptTokens, &visit)
    }
  }

  /// See ``askForChat(_:_:)``.
  private func askForResponse(
    _ call: ProviderCall, _ visit: inout Visit
  ) async throws -> (answer: Providers.Answer, model: String?) {
    let bytes = try await body(&visit)
    let (request, estimate) = try await LongWork.run(on: bytes.count) { () throws(APIError) in
      let request = try ResponsesRequest(parsing: bytes, limits: requestLimits)
      return (request, request.estimatedPromptTokens)
    }
    // Its answer comes later, to somebody who asks for it.
    if request.isBackground, !allowsUncountedWork {
      throw UncountedWork.refusal(param: "background")
    }
    var call = call
    // A stored prompt may name one.
    call.model = request.model ?? (request.root.member("prompt") == nil ? defaultModel : nil)
    try await admit(model: call.model, estimate: estimate, &visit)
    let answer = try await ask(
      call, tier: request.serviceTier, effort: request.reasoningEffort,
      isStreamed: request.isStreaming, &visit
    ) { provider, tier throws(APIError) in
      try await LongWork.run(on: bytes.count) { () throws(APIError) in
        ByteBuffer(
          bytes: try request.upstreamBody(
            model: provider.name(of: call.model), serviceTier: tier))
      }
    }
    return (answer, answer.provider.isRenaming(call.model) ? call.model : nil)
  }

  /// Asks for an answer, in the tier that the client wants if the breaker lets it.
  ///
  /// - Parameter body: gets the tier to ask for in place of the client's; nil: the client's.
  private func ask(
    _ call: ProviderCall, tier wanted: String?, effort: String?, isStreamed: Bool,
    _ visit: inout Visit,
    body: (_ provider: Provider, _ tier: String?) async throws(APIError) -> ByteBuffer?
  ) async throws -> Providers.Answer {
    let kind = CallKind(model: call.model ?? "", effort: effort ?? "", isStreamed: isStreamed)
    let tier = await tier(wanted, kind, &visit)
    var call = call
    // The breaker wants to hear of each failure, and knows a better way.
    call.mayBeRepeated = visit.bill?.flex == nil
    let headers = forwarded(visit.headers, isJSON: true)
    let answer = try await holding(visit.bill) {
      try await providers.send(call, headers: headers) { provider throws(APIError) in
        try await body(provider, tier)
      }
    }
    visit.note(answer)
    return answer
  }

  /// The tier to ask for in place of the one that the client wants; nil: that one.
  func tier(_ wanted: String?, _ kind: CallKind, _ visit: inout Visit) async -> String? {
    guard wanted == "flex" else { return nil }
    switch await breaker.admit() {
    case .refused: return fallbackTier
    case .admitted(let ticket):
      visit.bill?.flex = Bill.FlexCall(ticket: ticket, kind: kind)
      return nil
    }
  }

  var requestLimits: RequestLimits {
    RequestLimits(json: .init(bytes: maximumBodyBytes, depth: 128, values: 1 << 20))
  }

  /// The client's fields for a provider.
  ///
  /// - Parameter isJSON: whether the body has been read as JSON, whatever the client calls it.
  func forwarded(_ headers: HTTPHeaders, isJSON: Bool = false) -> HTTPHeaders {
    var forwarded = ForwardedHeaders.toProvider(headers)
    if isJSON { forwarded.replaceOrAdd(name: "Content-Type", value: "application/json") }
    tracing.inject(into: &forwarded)
    return forwarded
  }

  static func isStream(_ response: HTTPUpstreamResponse) -> Bool {
    guard (200..<300).contains(response.status) else { return false }
    return response.header("content-type")?.lowercased().hasPrefix("text/event-stream") == true
  }
}
