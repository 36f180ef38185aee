import HTTPClient
import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1

extension GatewayService {
  /// `POST /v1/messages`: Anthropic's API in front of chat completions.
  func messages(_ visit: inout Visit) async throws {
    let (answer, expectations) = try await askForMessage(&visit)
    visit.releaseBody()
    let promptTokens = expectations.estimatedPromptTokens
    if Self.isStream(answer.response) {
      return try await stream(
        answer.response, MessagesEvents(expectations), promptTokens: promptTokens, &visit)
    }
    let (content, message) = try await answers.read(answer.response) { content in
      guard answer.response.status < 400 else { return (content, Translated?.none) }
      return (content, try await translate(content, expectations))
    }
    guard let message else { return try await failed(answer.response, content, &visit) }
    visit.bill?.usage = message.usage
    visit.bill?.firstPart = .now
    await settle(&visit.bill)
    var head = newHead(answer.response.status, &visit)
    head.add("content-type", "application/json")
    try await visit.exchange.answer(head, message.content)
  }

  private struct Translated {
    let usage: UsageMeter.Reading
    let content: ByteBuffer
  }

  private func translate(
    _ content: ByteBuffer, _ expectations: MessagesResponse.Expectations
  ) async throws(APIError) -> Translated {
    try await LongWork.run(on: content.readableBytes) { () throws(APIError) in
      guard let completion = try? ChatCompletion(parsing: Array(content.readableBytesView)) else {
        throw APIError.badGateway("The provider's answer is no completion.")
      }
      let usage =
        completion.usage.map { UsageMeter.Reading(usage: $0, isEstimate: false) }
        ?? UncountedAnswer.reading(
          .messages, path: "", promptTokens: expectations.estimatedPromptTokens,
          answer: completion.root)
      return Translated(
        usage: usage,
        content: ByteBuffer(bytes: try MessagesResponse(completion, for: expectations).encoded))
    }
  }

  /// A function of its own, so that nothing of the request is there while its answer comes.
  private func askForMessage(
    _ visit: inout Visit
  ) async throws -> (Providers.Answer, MessagesResponse.Expectations) {
    let bytes = try await body(&visit)
    let id = "msg_" + visit.id.replacing("req_", with: "")
    let (request, expectations) = try await LongWork.run(on: bytes.count) { () throws(APIError) in
      let request = try MessagesRequest(parsing: bytes, limits: requestLimits)
      return (request, request.expectations(id: id))
    }
    try await admit(
      model: request.model, estimate: expectations.estimatedPromptTokens, &visit)
    let call = ProviderCall(
      method: .POST, endpoint: .messages, path: "chat/completions", model: request.model)
    let answer = try await providers.send(call, headers: forwarded(visit.headers, isJSON: true)) {
      provider throws(APIError) in
      try await LongWork.run(on: bytes.count) { () throws(APIError) in
        ByteBuffer(
          bytes: try request.chatCompletionsBody(model: provider.name(of: request.model)))
      }
    }
    visit.note(answer)
    return (answer, expectations)
  }

  /// `POST /v1/messages/count_tokens`: an estimate.
  func countTokens(_ visit: inout Visit) async throws {
    let bytes = try await body(&visit)
    let count = try await LongWork.run(on: bytes.count) { () throws(APIError) in
      try MessagesRequest.countTokens(bytes, limits: requestLimits)
    }
    var head = newHead(200, &visit)
    head.add("content-type", "application/json")
    try await visit.exchange.answer(head, ByteBuffer(bytes: count))
  }
}
