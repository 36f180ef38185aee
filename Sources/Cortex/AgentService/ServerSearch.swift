package import Accounting
import Core
import JSON
package import LLMProtocols
package import Logging
import WebTools

/// A Messages request whose only tool is Anthropic's web search, as Claude Code's WebSearch sends it
/// (https://platform.claude.com/docs/en/agents-and-tools/tool-use/web-search-tool).
package struct ServerSearch: Sendable {
  private static let promptPrefix = "Perform a web search for the query: "
  private static let maximumQueryBytes = 1000
  private static let timeout = Duration.seconds(60)

  /// The text of the user's last message.
  private let query: String
  private let request: GenerationRequest
  private let refusal: APIError
  private let allowedDomains: [String]
  private let blockedDomains: [String]

  /// Returns nil for any other request, or if `error` has another cause than the search tool.
  package init?(_ request: GenerationRequest, refusedWith error: APIError) {
    guard request.api == .messages, error.isUntranslatable,
      error.error.param?.hasPrefix("tools") == true,
      // The search server can be anywhere.
      PriceVariant(request.root).region == nil
    else { return nil }
    self.request = request
    refusal = error
    let root = request.root
    let tools = root.member("tools")?.elements ?? []
    let message = root.member("messages")?.elements.last { $0.member("role")?.string == "user" }
    guard tools.count == 1, tools[0].member("type")?.string?.hasPrefix("web_search_") == true,
      let content = message?.member("content"),
      let text = content.string ?? content.elements.last?.member("text")?.string
    else { return nil }
    query = String(text.trimmingPrefix(Self.promptPrefix).prefix(bytes: Self.maximumQueryBytes))
    allowedDomains = tools[0].member("allowed_domains")?.elements.compactMap(\.string) ?? []
    blockedDomains = tools[0].member("blocked_domains")?.elements.compactMap(\.string) ?? []
  }

  /// Runs the search with the agents' search server.
  ///
  /// - Returns: The response body: a message, or its events if the request is streaming.
  /// - Throws: Status 400 without a search server, 403 without the grant, 502 if it fails, or `CancellationError`.
  package func run(with agents: AgentFactory, for caller: Caller, logger: Logger) async throws
    -> [UInt8]
  {
    guard let tool = agents.search else {
      var error = refusal
      error.error.message += " Start the gateway with --search-url to let it run the search."
      throw error
    }
    guard caller.tools.contains(.search) else {
      throw APIError.forbidden("You have not been given the tool search.", param: "tools")
    }
    logger.info("tool call", metadata: ["tool": "web_search", "host": "\(tool.host)"])
    do {
      let hits = try await withDeadline(.now + Self.timeout) {
        try await tool.search(query, isWanted: accepts).hits
      }
      let message = message(hits, id: RandomID().text, model: request.model ?? "")
      return request.isStreaming ? Self.stream(message) : message.encoded
    } catch {
      try Task.checkCancellation()
      // The reason may reveal the search server's address.
      logger.warning("A web search failed", metadata: ["error": "\(error)"])
      throw APIError.badGateway("The web search failed.")
    }
  }

  /// Whether the request's domain filters let a result through. A domain includes its subdomains,
  /// and may be followed by a path.
  private func accepts(_ url: String) -> Bool {
    guard let address = WebAddress(url) else { return false }
    func matches(_ filter: String) -> Bool {
      let domain = filter.prefix { $0 != "/" }
      return ".\(address.host)".hasSuffix(".\(domain.lowercased())")
        && address.path.hasPrefix(filter[domain.endIndex...])
    }
    return (allowedDomains.isEmpty || allowedDomains.contains(where: matches))
      && !blockedDomains.contains(where: matches)
  }

  /// Returns the response: the search, its results, and their snippets as text.
  private func message(_ hits: [SearchTool.Hit], id: String, model: String) -> JSONValue {
    let callID = JSONValue.string("srvtoolu_\(id)")
    let results = hits.map { hit -> JSONValue in
      [
        "type": "web_search_result", "title": .string(hit.title), "url": .string(hit.url),
        "encrypted_content": "", "page_age": hit.date.isEmpty ? .null : .string(hit.date),
      ]
    }
    let text = hits.map { "\($0.title)\n\($0.url)\n\($0.snippet)" }.joined(separator: "\n\n")
    let content: JSONValue = [
      [
        "type": "server_tool_use", "id": callID, "name": "web_search",
        "input": ["query": .string(query)],
      ],
      ["type": "web_search_tool_result", "tool_use_id": callID, "content": .array(results)],
      ["type": "text", "text": .string(hits.isEmpty ? "Nothing was found." : text)],
    ]
    let searches: JSONValue = ["web_search_requests": 1, "web_fetch_requests": 0]
    return [
      "id": .string("msg_\(id)"), "type": "message", "role": "assistant", "model": .string(model),
      "content": content, "stop_reason": "end_turn", "stop_sequence": .null,
      "usage": ["input_tokens": 0, "output_tokens": 0, "server_tool_use": searches],
    ]
  }

  /// Encodes the result of ``message(_:id:model:)`` as an event stream.
  private static func stream(_ message: JSONValue) -> [UInt8] {
    var bytes: [UInt8] = []
    func append(_ type: String, _ members: JSONValue = [:]) {
      var event = members
      event["type"] = .string(type)
      ServerSentEventEncoder.append(ServerSentEvent(name: type, data: event.encoded), to: &bytes)
    }
    var start = message
    start["content"] = .array([])
    start["stop_reason"] = .null
    append("message_start", ["message": start])
    for (index, var block) in (message["content"]?.array ?? []).enumerated() {
      // Clients take text and input only from deltas.
      var delta: JSONValue?
      if let text = block["text"] {
        block["text"] = ""
        delta = ["type": "text_delta", "text": text]
      } else if let input = block["input"] {
        let json = JSONValue.string(String(decoding: input.encoded, as: UTF8.self))
        block["input"] = [:]
        delta = ["type": "input_json_delta", "partial_json": json]
      }
      let position = JSONValue.number(String(index))
      append("content_block_start", ["index": position, "content_block": block])
      if let delta { append("content_block_delta", ["index": position, "delta": delta]) }
      append("content_block_stop", ["index": position])
    }
    let stop: JSONValue = ["stop_reason": "end_turn", "stop_sequence": .null]
    append("message_delta", ["delta": stop, "usage": message["usage"] ?? .null])
    append("message_stop")
    return bytes
  }
}
