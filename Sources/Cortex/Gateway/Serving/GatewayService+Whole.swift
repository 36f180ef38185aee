import HTTPClient
import HTTPServer
import JSON
import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1
import ServiceKit

extension GatewayService {
  /// Passes an answer on that came as a whole, and notes what it has cost.
  ///
  /// - Parameters:
  ///   - model: what the client calls the model, if the provider calls it otherwise.
  ///   - path: without `/v1/`.
  func whole(
    _ response: HTTPUpstreamResponse, model: String?, path: String = "", promptTokens: Int,
    _ visit: inout Visit
  ) async throws {
    let (content, reading) = try await holding(visit.bill) {
      try await answers.read(response) { content in
        guard response.status < 400 else { return (content, WholeAnswer?.none) }
        return (content, try await look(into: content, model, path, promptTokens, &visit))
      }
    }
    guard let reading else { return try await failed(response, content, &visit) }
    visit.bill?.usage = reading.usage
    let head = newHead(response, &visit)
    visit.bill?.firstPart = .now
    await settle(&visit.bill)
    try await visit.exchange.answer(head, reading.renamed ?? content)
  }

  /// What there is to know of an answer before it goes on.
  private struct WholeAnswer {
    let usage: UsageMeter.Reading
    /// With the model's name as the client knows it, if the provider has another.
    let renamed: ByteBuffer?
  }

  private func look(
    into content: ByteBuffer, _ model: String?, _ path: String, _ promptTokens: Int,
    _ visit: inout Visit
  ) async throws(APIError) -> WholeAnswer {
    let endpoint = visit.endpoint
    do throws(APIError) {
      return try await LongWork.run(on: content.readableBytes) { () throws(APIError) in
        let root = try ProviderJSON.read(Array(content.readableBytesView))
        let usage =
          root.flatMap { TokenUsage.find(in: $0) }
          .map { UsageMeter.Reading(usage: $0, isEstimate: false) }
          ?? UncountedAnswer.reading(endpoint, path: path, promptTokens: promptTokens, answer: root)
        let renamed = model.flatMap { model in root.flatMap { ProviderJSON.renamed($0, model) } }
        return WholeAnswer(usage: usage, renamed: renamed.map { ByteBuffer(bytes: $0) })
      }
    } catch {
      visit.bill?.hasFailed = true
      throw error
    }
  }

  func failed(
    _ response: HTTPUpstreamResponse, _ content: ByteBuffer, _ visit: inout Visit
  ) async throws {
    try await failed(response.status, response.headers, content, &visit)
  }

  /// The provider's refusal, in its own words if they are in JSON.
  func failed(
    _ status: Int, _ headers: HTTPHeaders, _ content: ByteBuffer, _ visit: inout Visit
  ) async throws {
    visit.failure = "provider: \(status)"
    visit.bill?.note(status: status)
    let bytes = Array(content.readableBytesView)
    // The key is the server's: its client can do nothing about it.
    if status == 401 {
      logger.error(
        "a provider refuses the key of this server",
        metadata: ["provider": "\(visit.provider ?? "")"])
    }
    let error =
      status == 401
      ? APIError.badGateway("The provider refuses the key of this server.")
      : APIError.upstream(status: status, body: bytes)
    var head = newHead(error.status, &visit)
    for (name, value) in ForwardedHeaders.toClient(headers)
    where name.lowercased() != "content-type" {
      head.add(name: name, value)
    }
    head.add("content-type", "application/json")
    await settle(&visit.bill)
    try await visit.exchange.answer(head, self.content(of: error, visit))
  }
}
