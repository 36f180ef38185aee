import Agent
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1

/// Lets an agent call the model that the client named, through the provider pool.
struct ProviderModel: AgentModel {
  let providers: ProviderPool
  let call: ProviderCall
  let headers: HTTPHeaders
  /// The service tier that replaces the client's, if any.
  let tier: String?
  /// Called with the name of the upstream that serves a round.
  let onRound: @Sendable (String) -> Void

  func send(_ body: [UInt8]) async throws -> ProviderChunkStream {
    let request = try ChatCompletionRequest(
      parsing: body, limits: RequestLimits(json: .init(bytes: 256 << 20, values: 1 << 22)))
    let reply: ProviderReply
    do {
      reply = try await providers.sendJSON(call, headers: headers, byteCount: body.count) {
        model throws(APIError) in try request.upstreamBody(.init(model: model, serviceTier: tier))
      }
    } catch let error as HTTPUpstreamError {
      if error.kind == .cancelled { throw CancellationError() }
      throw APIError(error)
    }
    let response = reply.response
    guard response.status < 300 else {
      let content = try? await response.collect(upTo: 1 << 20)
      var error = APIError(providerStatus: response.status, body: content ?? ByteBuffer())
      if response.status != 401 { error.retryAfter = response.retryAfter }
      throw error
    }
    guard reply.isEventStream else {
      throw APIError.badGateway("The provider does not stream, which an agent needs.")
    }
    onRound(reply.provider.name)
    return ProviderChunkStream(response)
  }
}

/// The chunks of a provider's streamed chat completion.
struct ProviderChunkStream: AgentModelResponse {
  private var reader: EventReader
  private var pending: ArraySlice<ServerSentEvent> = []
  private var sawFinishReason = false

  init(_ response: HTTPUpstreamResponse) { reader = EventReader(response) }

  mutating func next() async throws -> ChatCompletionChunk? {
    while pending.isEmpty {
      guard let events = try await reader.next() else {
        // Some servers omit `[DONE]`.
        guard sawFinishReason else { throw APIError(.truncatedStream) }
        return nil
      }
      pending = events[...]
    }
    guard let payload = try? ChatStreamPayload(parsing: pending.removeFirst().data) else {
      throw APIError(.malformedStream)
    }
    switch payload {
    case .chunk(let chunk):
      if chunk.choices.contains(where: { $0.finishReason != nil }) { sawFinishReason = true }
      return chunk
    case .error(let error): throw APIError(status: error.isClientError ? 400 : 502, error)
    case .done:
      reader.response.finish()
      return nil
    }
  }
}
