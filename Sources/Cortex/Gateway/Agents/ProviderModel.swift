import Agent
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1

/// The model of an agent: one of the providers' that the client has named.
struct ProviderModel: AgentModel {
  let providers: Providers
  let call: ProviderCall
  let headers: HTTPHeaders
  /// In place of the client's; nil: that.
  let tier: String?

  func ask(_ body: [UInt8]) async throws -> ProviderModelAnswer {
    let request = try ChatCompletionRequest(
      parsing: body, limits: RequestLimits(json: .init(bytes: 256 << 20, values: 1 << 22)))
    let answer: Providers.Answer
    do {
      answer = try await providers.send(call, headers: headers) { provider throws(APIError) in
        try await LongWork.run(on: body.count) { () throws(APIError) in
          ByteBuffer(
            bytes: try request.upstreamBody(
              .init(model: provider.name(of: call.model), serviceTier: tier)))
        }
      }
    } catch let error as HTTPUpstreamError {
      if error.kind == .cancelled { throw CancellationError() }
      throw APIError(error)
    }
    let response = answer.response
    guard response.status < 300 else {
      let content = try? await response.collect(upTo: 1 << 20)
      // The key is the server's: its client can do nothing about it.
      if response.status == 401 {
        throw APIError.badGateway("The provider refuses the key of this server.")
      }
      var error = APIError.upstream(
        status: response.status, body: content.map { Array($0.readableBytesView) } ?? [])
      error.retryAfter = RetryAfter.duration(
        field: response.header("retry-after"), milliseconds: response.header("retry-after-ms"))
      throw error
    }
    guard GatewayService.isStream(response) else {
      throw APIError.badGateway("The provider does not stream, which an agent needs.")
    }
    return ProviderModelAnswer(response)
  }
}

/// The chunks of a provider's answer.
struct ProviderModelAnswer: AgentModelAnswer {
  private let response: HTTPUpstreamResponse
  private var events = EventReader()
  private var waiting: ArraySlice<ServerSentEvent> = []
  private var hasEnded = false

  init(_ response: HTTPUpstreamResponse) { self.response = response }

  mutating func next() async throws -> ChatCompletionChunk? {
    while true {
      while let event = waiting.popFirst() {
        guard let payload = try? ChatStreamPayload(parsing: event.data) else {
          throw APIError(.unreadableStream)
        }
        switch payload {
        case .chunk(let chunk):
          if chunk.choices.contains(where: { $0.finishReason != nil }) { hasEnded = true }
          return chunk
        case .error(let error): throw APIError(status: error.blamesRequest ? 400 : 502, error)
        case .done:
          response.finish()
          return nil
        }
      }
      guard let bytes = try await read() else {
        // Some servers leave `[DONE]` out.
        guard hasEnded else { throw APIError(.brokenStream) }
        return nil
      }
      waiting = try events.read(bytes)[...]
    }
  }

  private func read() async throws -> ByteBuffer? {
    do throws(HTTPUpstreamError) {
      return try await response.next()
    } catch {
      switch error.kind {
      case .cancelled: throw CancellationError()
      case .timedOut: throw APIError(.stalledStream)
      case .shutDown: throw APIError.stopping
      default: throw APIError(.brokenStream)
      }
    }
  }
}
