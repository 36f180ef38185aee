import JSON

/// The codec of OpenAI's Responses API (https://platform.openai.com/docs/api-reference/responses).
///
/// It is stateless: nothing is stored, and every request must contain the whole conversation.
struct ResponsesCodec: Codec {
  func decodeRequest(_ body: RequestField, limits: RequestLimits) throws(APIError) -> ModelRequest {
    try ResponsesRequestDecoder.decode(body, limits: limits)
  }

  func encode(
    _ response: ModelResponse, for context: ResponseContext
  ) throws(APIError) -> JSONValue {
    var output = ResponsesOutput(context: context)
    if context.request.isCompaction {
      output.compaction = try Compaction.item(for: response, id: context.id)
    }
    for part in response.parts {
      var item = output.makeItem(part.kind)
      item.text = part.text
      item.signature = part.signature
      output.items.append(item)
    }
    return output.response(
      stoppedBy: response.stopReason, usage: response.usage ?? TokenUsage())
  }

  func makeStreamEncoder(for context: ResponseContext) -> any StreamEncoder {
    ResponsesStreamEncoder(context: context)
  }

  func encode(_ request: inout ModelRequest) throws(APIError) -> JSONValue {
    try ResponsesRequestEncoder.encode(&request)
  }

  func decodeResponse(_ root: JSONNode) throws(APIError) -> ModelResponse {
    if let error = ErrorObject(root) { throw APIError(status: 502, error) }
    guard let output = root.member("output"), output.isArray else {
      throw .badGateway("The provider's response has no list of output items.")
    }
    let items = output.elements.compactMap(ResponsesProviderItem.init)
    let calls = items.filter { $0.kind == .call }
    guard calls.allSatisfy({ !$0.name.isEmpty }) else {
      throw .badGateway("The provider's response has a tool call without a name.")
    }
    let parts = items.flatMap(\.parts)
    let hasRefusal = parts.contains { $0.kind == .refusal }
    guard let reason = StopReason(response: root, hasCalls: !calls.isEmpty, hasRefusal: hasRefusal)
    else {
      throw .badGateway("The provider did not complete its response.")
    }
    return ModelResponse(parts: parts, stopReason: reason, usage: TokenUsage.find(in: root))
  }

  func makeStreamDecoder() -> any StreamDecoder { ResponsesStreamDecoder() }
}

extension StopReason {
  /// Reads a response object of the Responses API. Returns nil if it failed or has not ended.
  init?(response: JSONNode?, status: String? = nil, hasCalls: Bool, hasRefusal: Bool) {
    switch status ?? response?.member("status")?.string ?? "completed" {
    case "completed": self = hasCalls ? .toolUse : hasRefusal ? .refusal : .endTurn
    case "incomplete":
      let reason = response?.member("incomplete_details")?.member("reason")?.string
      self = reason == "content_filter" ? .refusal : .maximumTokens
    default: return nil
    }
  }
}
