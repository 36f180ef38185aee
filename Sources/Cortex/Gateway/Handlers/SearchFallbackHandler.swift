import Agent
import Core
import JSON
import LLMProtocols
import Logging
import NIOCore
import WebTools

/// Serves `POST /v1/messages`, and runs a requested web search itself if no provider can.
struct SearchFallbackHandler: APIHandler {
  enum Output {
    case generated(GenerationHandler.Output)
    case searched(Response)
  }

  private static let timeout = Duration.seconds(60)

  let generation: GenerationHandler
  let tool: SearchTool?

  func parse(_ context: RequestContext) async throws -> (GenerationRequest, RequestCost) {
    try await generation.parse(context)
  }

  func execute(_ request: GenerationRequest, context: RequestContext) async throws -> Output {
    do {
      return .generated(try await generation.execute(request, context: context))
    } catch var error as APIError where error.error.code == "untranslatable" {
      guard error.error.param?.hasPrefix("tools") == true, let search = ServerSearch(request.root)
      else { throw error }
      guard let tool else {
        error.error.message += " Start the gateway with --search-url to let it run the search."
        throw error
      }
      let message = search.message(
        try await hits(for: search, tool, context), id: RandomID().text, model: request.model ?? "")
      // Recording a usage would give any made-up model name a label in the metrics.
      guard request.isStreaming else { return .searched(.json(message.encoded)) }
      return .searched(
        Response(
          headers: [("content-type", ServerSentEventEncoder.contentType)],
          body: .bytes(ByteBuffer(bytes: ServerSearch.stream(message)))))
    }
  }

  func makeResponse(from output: Output, context: RequestContext) async throws -> Response {
    switch output {
    case .generated(let output): try await generation.makeResponse(from: output, context: context)
    case .searched(let response): response
    }
  }

  private func hits(
    for search: ServerSearch, _ tool: SearchTool, _ context: RequestContext
  ) async throws -> [SearchTool.Hit] {
    do {
      return try await withDeadline(.now + Self.timeout) {
        try await tool.search(search.query, isWanted: search.accepts).hits
      }
    } catch {
      try Task.checkCancellation()
      // The reason may reveal the search server's address.
      context.logger.warning("A web search failed", metadata: ["error": "\(error)"])
      throw APIError.badGateway("The web search failed.")
    }
  }
}
