package import JSON

/// The messages of a request that its user has written, in the format of Chat Completions.
///
/// They are found in the client's own API. A translation also gives the role `user` to the attachments of tool
/// results, to summaries of the conversation, and to the messages of other agents.
package struct UserMessages: Sendable {
  package private(set) var messages: [JSONNode] = []
  /// Whether the conversation has anything but these and system messages.
  package private(set) var hasOtherMessages = false
  /// Whether the conversation ends with one of these, apart from system messages.
  package private(set) var isLast = false
  /// Whether the last item was a tool's result. Front ends pass its images on in a message with the role `user`.
  private var followsResult = false

  /// - Throws: Status 400 if a message is invalid, or cannot be translated.
  package init(_ request: GenerationRequest, limits: RequestLimits) throws(APIError) {
    let body = RequestField(node: request.root)
    let conversation = try body.required(request.api == .responses ? "input" : "messages")
    if let text = JSONString(conversation.node) {
      try add(.text(text))
    } else {
      for item in try conversation.elements(atMost: limits.messages) {
        try read(item, of: request.api, in: body, limits: limits)
      }
    }
  }

  private mutating func read(
    _ item: RequestField, of api: ModelAPI, in body: RequestField, limits: RequestLimits
  ) throws(APIError) {
    let isMessage =
      api != .responses || item.node.nonNullMember("type")?.isString("message") != false
    switch isMessage ? item.node.member("role")?.string : nil {
    case "system", "developer": return
    case "user": break
    case let role:
      followsResult = role != "assistant"
      return addOther()
    }
    let types = (item.node.member("content")?.elements ?? []).map { $0.member("type")?.string }
    let hasResult = types.contains("tool_result")
    let hasAttachment = types.contains { !["text", "input_text", "tool_result"].contains($0) }
    followsResult = followsResult || hasResult
    if followsResult, hasAttachment { return addOther() }
    let parts: [ModelMessage.Part]
    switch api {
    case .chat:
      // Some clients put the blocks of the Messages API here, and some servers accept them.
      return hasResult ? addOther() : add(item.node)
    case .messages:
      parts = try MessagesRequestDecoder(body: body, limits: limits)
        .userParts(item.required("content"))
    case .responses:
      parts = try ResponsesInputDecoder(limits: limits).content(item.required("content"), of: .user)
    }
    if hasResult { addOther() }
    let own = parts.filter { !$0.isToolResult && $0.cacheMarker == nil }
    if !own.isEmpty { try add(own) }
  }

  private mutating func add(_ parts: [ModelMessage.Part]) throws(APIError) {
    add(JSONDocument(encoding: try ChatRequestEncoder.message("user", parts)).root)
  }

  private mutating func add(_ message: JSONNode) {
    messages.append(message)
    isLast = true
    followsResult = false
  }

  private mutating func addOther() {
    hasOtherMessages = true
    isLast = false
  }
}
