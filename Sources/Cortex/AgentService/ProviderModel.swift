import Accounting
import Agent
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import Providers
import Streaming

/// Lets an agent call the model that the client named, through the provider pool.
struct ProviderModel: AgentModel {
  /// How long a round waits for the user's other requests to release a budget.
  private static let budgetTimeout = Duration.seconds(300)

  let exchange: GenerationExchange
  let tracker: UsageTracker?
  let spent: TokenCounter

  var call: ProviderCall { exchange.call }

  func send(_ body: [UInt8]) async throws -> ProviderChunkStream {
    var exchange = exchange
    exchange.call.span = call.span?.startModelCall(model: call.model)
    do {
      return try await send(body, through: exchange)
    } catch {
      exchange.call.span?.end(throwing: error)
      throw error
    }
  }

  private func send(_ body: [UInt8], through exchange: GenerationExchange) async throws
    -> ProviderChunkStream
  {
    let request = try GenerationRequest(
      parsing: body, as: .chat,
      limits: RequestLimits(json: .init(bytes: 256 << 20, values: 1 << 22)))
    try await reserve(RequestCost(promptTokens: request.estimatedPromptTokens, body: request.root))
    var exchange = exchange
    exchange.call.upstreams = tracker?.upstreams
    let reply: ProviderReply
    do {
      reply = try await exchange.send(request)
    } catch let error as HTTPUpstreamError {
      if error.kind == .cancelled { throw CancellationError() }
      exchange.call.span?.recordFailure(error)
      throw APIError(error)
    }
    let response = reply.response
    guard response.status < 300 else {
      var content = reply.errorBody
      if content == nil { content = try? await response.collect(upTo: 1 << 20) }
      var error = APIError(providerStatus: response.status, body: content ?? ByteBuffer())
      if response.status != 401 { error.retryAfter = response.retryAfter }
      throw error
    }
    guard reply.isEventStream else {
      throw APIError.badGateway("Agents require a provider that supports streaming.")
    }
    tracker?.recordProvider(reply.provider.name, reply: reply)
    return ProviderChunkStream(reply)
  }

  private func reserve(_ cost: RequestCost) async throws {
    guard let tracker else { return }
    let deadline = ContinuousClock.now + Self.budgetTimeout
    while true {
      do {
        return try await tracker.beginRound(after: spent.reading, expecting: cost)
      } catch let error as APIError where error == .budgetReserved && .now < deadline {
        try await Task.sleep(for: .milliseconds(500))
      }
    }
  }
}

/// A provider's streamed response, as the chunks of a chat completion.
struct ProviderChunkStream: AgentModelResponse {
  private var reader: EventReader
  /// `nil` if the provider speaks Chat Completions.
  private var translator: StreamTranslator?
  private var pending: ArraySlice<ServerSentEvent> = []
  private var sawFinishReason = false
  /// What a finish reason has reported. It is thrown at the end, after the usage has arrived.
  private var failure: ErrorObject?
  private var usage: TokenUsage?

  init(_ reply: ProviderReply) {
    reader = EventReader(reply)
    translator = reply.translation?.makeStreamTranslator()
  }

  mutating func next() async throws -> ChatCompletionChunk? {
    do {
      let chunk = try await nextChunk()
      usage = chunk?.usage ?? usage
      if chunk == nil, let failure { throw APIError(status: 502, failure) }
      if chunk == nil { reader.span?.end(usage: usage) }
      return chunk
    } catch {
      reader.span?.end(throwing: error)
      throw error
    }
  }

  private mutating func nextChunk() async throws -> ChatCompletionChunk? {
    while pending.isEmpty {
      guard let events = try await nextEvents() else {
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
    case .chunk(var chunk):
      // A translated chunk lacks the tier and other details of the price.
      if chunk.usage != nil, let reported = translator?.meter.reported { chunk.usage = reported }
      failure = failure ?? chunk.choices.lazy.compactMap(\.error).first
      if chunk.choices.contains(where: { $0.finishReason != nil }) { sawFinishReason = true }
      return chunk
    case .error(let error): throw APIError(status: error.isClientError ? 400 : 502, error)
    case .done:
      reader.response.finish()
      return nil
    }
  }

  private mutating func nextEvents() async throws -> [ServerSentEvent]? {
    let events = try await reader.next()
    guard translator != nil else { return events }
    var chunks: [ServerSentEvent] = []
    guard let events else { return translator?.finish(into: &chunks) == true ? chunks : nil }
    for event in events {
      guard translator?.translate(event, into: &chunks) == true else {
        throw APIError(.malformedStream)
      }
    }
    return chunks
  }
}
