package import JSON

/// A request to Anthropic's `/v1/messages`, checked as far as translating it needs.
///
/// Reference: https://platform.claude.com/docs/en/api/messages
package struct MessagesRequest: Sendable {
  package let root: JSONNode
  package let model: String
  package let isStreaming: Bool
  /// Required by this API, unlike by OpenAI's.
  package let maximumOutputTokens: Int
  package let stopSequences: [String]
  /// Whether the client wants to see what a model thinks: only then may an answer have such blocks.
  package let showsThinking: Bool

  let limits: RequestLimits

  /// - Throws: status 413 for too many bytes, else 400 with the path of the field in `param`.
  package init(
    parsing bytes: [UInt8], limits: RequestLimits = RequestLimits()
  ) throws(APIError) {
    self.limits = limits
    root = try RequestBody(parsing: bytes, limits: limits).root
    let body = RequestField(node: root, path: "")
    model = try body.required("model").string()
    maximumOutputTokens = try body.required("max_tokens").integer(atLeast: 1)
    isStreaming = try body.field("stream")?.bool() ?? false
    var stopSequences: [String] = []
    for sequence in try body.field("stop_sequences")?.elements(atMost: 8192) ?? [] {
      stopSequences.append(try sequence.string())
    }
    self.stopSequences = stopSequences
    showsThinking = try Self.showsThinking(body.field("thinking"))
  }

  /// What the prompt probably costs, for providers that do not count.
  package var estimatedPromptTokens: Int { Self.estimatedTokens(of: root) }

  /// The answer to `/v1/messages/count_tokens` for a request of the same shape, whose `max_tokens`
  /// is not needed: an estimate, since providers of chat completions do not count in advance.
  ///
  /// - Throws: status 413 for too many bytes, 400 for what is no request.
  package static func countTokens(
    _ bytes: [UInt8], limits: RequestLimits = RequestLimits()
  ) throws(APIError) -> [UInt8] {
    let root = try RequestBody(parsing: bytes, limits: limits).root
    _ = try RequestField(node: root, path: "").required("messages")
      .elements(atMost: limits.messages)
    var writer = JSONWriter()
    writer.object { $0.field("input_tokens", estimatedTokens(of: root)) }
    return writer.bytes
  }

  private static func estimatedTokens(of root: JSONNode) -> Int {
    let system = root.member("system")
    let texts = system?.elements.reduce(0) { $0 + ($1.member("text")?.rawContents.count ?? 0) }
    return TokenEstimate.prompt(messages: root.member("messages"), tools: root.member("tools"))
      + TokenEstimate.tokens(utf8Bytes: (system?.rawContents.count ?? 0) + (texts ?? 0))
  }

  /// What the answer to this request has to be made with.
  ///
  /// - Parameter id: the message's.
  package func expectations(id: String) -> MessagesResponse.Expectations {
    MessagesResponse.Expectations(
      id: id, model: model, showsThinking: showsThinking, stopSequences: stopSequences,
      estimatedPromptTokens: estimatedPromptTokens,
      toolNames: ToolNames(tools: root.member("tools")))
  }

  private static func showsThinking(_ thinking: RequestField?) throws(APIError) -> Bool {
    guard let thinking = try thinking?.object() else { return false }
    let type = try thinking.required("type").string()
    let display = try thinking.field("display")?.string()
    return type != "disabled" && display != "omitted"
  }

  var body: RequestField { RequestField(node: root, path: "") }
}
