import JSON

/// Encodes a request for a provider's Chat Completions API.
///
/// It writes what most compatible servers accept. A provider's profile adjusts the result.
enum ChatRequestEncoder {
  static func encode(_ request: inout ModelRequest) throws(APIError) -> JSONValue {
    if let search = request.webSearch {
      if search.isRequired { throw .untranslatable("web search", field: search.field, to: .chat) }
      request.ignoredFields.append(search.field)
    }
    request.ignoreCacheMarkers()
    var messages: [JSONValue] = []
    messages.reserveCapacity(request.messages.count)
    for message in request.messages {
      switch message.role {
      case .system where message.parts.isEmpty: break
      case .system: messages.append(try self.message("system", message.parts))
      case .user: try appendUserMessages(message.parts, to: &messages)
      case .assistant: messages.append(try assistantMessage(message.parts))
      }
    }
    // OpenAI rejects an empty list of tools, and tool options without tools.
    let hasTools = !request.tools.isEmpty
    return .compact([
      "model": request.model.map(JSONValue.string),
      "messages": .array(messages),
      "max_tokens": request.maximumOutputTokens.map { JSONValue($0) },
      "stop": request.stopSequences.isEmpty
        ? nil : .array(request.stopSequences.map { .string($0) }),
      "temperature": request.temperature.map { JSONValue($0) },
      "top_p": request.topP.map { JSONValue($0) },
      "top_k": request.topK.map { JSONValue($0) },
      "stream": request.isStreaming ? true : nil,
      "stream_options": request.isStreaming ? ["include_usage": true] : nil,
      "tools": hasTools ? .array(request.tools.map(tool)) : nil,
      "tool_choice": hasTools ? request.toolChoice.map(toolChoice) : nil,
      "parallel_tool_calls": hasTools ? request.allowsParallelToolCalls.map(JSONValue.bool) : nil,
      "reasoning_effort": request.effort.map(JSONValue.string),
      "response_format": request.outputFormat.map(responseFormat),
      "service_tier": request.serviceTier.map(JSONValue.string),
      "user": request.user.map(JSONValue.string),
    ])
  }

  static func message(
    _ role: JSONValue, _ parts: [ModelMessage.Part]
  ) throws(APIError) -> JSONValue {
    var message = JSONObject(reserving: 2)
    message.append("role", role)
    message.append("content", try content(parts))
    return .object(message)
  }

  /// Tool results become separate messages and come first, because they must directly follow their
  /// calls. A tool message holds only text, so its attachments go into the user message.
  private static func appendUserMessages(
    _ parts: [ModelMessage.Part], to messages: inout [JSONValue]
  ) throws(APIError) {
    guard parts.contains(where: \.isToolResult) else {
      return messages.append(try message("user", parts))
    }
    var attached: [ModelMessage.Part] = []
    var own: [ModelMessage.Part] = []
    for part in parts {
      guard case .toolResult(let id, let result, let isError) = part else {
        own.append(part)
        continue
      }
      var text = result.compactMap(\.text).joined(separator: "\n")
      let attachments = result.filter { $0.text == nil }
      if !attachments.isEmpty {
        if text.isEmpty { text = "The result is attached to the next message." }
        attached += [.text("Attached to the result of tool call \(id.value):")] + attachments
      }
      messages.append([
        "role": "tool", "tool_call_id": .string(id.value),
        "content": (isError ? ["Error:", text].joined(separator: " ") : text).value,
      ])
    }
    if !(attached.isEmpty && own.isEmpty) {
      messages.append(try message("user", attached + own))
    }
  }

  private static func assistantMessage(_ parts: [ModelMessage.Part]) throws(APIError) -> JSONValue {
    if parts.allSatisfy({ $0.text != nil }) { return try self.message("assistant", parts) }
    var reasoning: [JSONString] = []
    var extensions = ChatExtensions()
    for case .reasoning(let text, let signature) in parts {
      if !text.isEmpty { reasoning.append(text) }
      if let signature, let carried = ChatExtensions(signature) { extensions = carried }
    }
    var calls: [JSONValue] = []
    for case .toolCall(let id, let name, let arguments) in parts {
      let call = ChatCodec.toolCall(id: id.value, name: name, arguments: arguments.value)
      calls.append(.object(call.adding(extensions.ofCall(id.value)).adding(id.extensions)))
    }
    let texts = parts.filter { $0.text != nil }
    var message = JSONObject(reserving: 4)
    message["role"] = "assistant"
    message["content"] = texts.isEmpty && !calls.isEmpty ? .null : try content(texts)
    if !reasoning.isEmpty { message["reasoning_content"] = reasoning.joined().value }
    if !calls.isEmpty { message["tool_calls"] = .array(calls) }
    return .object(message.adding(extensions.ofMessage))
  }

  /// Uses a string where possible, because not every compatible server accepts lists.
  private static func content(_ parts: [ModelMessage.Part]) throws(APIError) -> JSONValue {
    if parts.count == 1, let text = parts[0].text { return text.value }
    let texts = parts.compactMap(\.text)
    if texts.count == parts.count { return texts.joined(separator: "\n\n").value }
    var list: [JSONValue] = []
    for part in parts {
      if let text = part.text { list.append(["type": "text", "text": text.value]) }
      if case .attachment(let attachment) = part { list.append(try encode(attachment)) }
    }
    return .array(list)
  }

  private static func encode(_ attachment: Attachment) throws(APIError) -> JSONValue {
    let url = attachment.source.url?.value
    switch (attachment.kind, attachment.source) {
    case (.image(let detail), .base64), (.image(let detail), .url):
      let image = JSONValue.compact(["url": url, "detail": detail.map(JSONValue.string)])
      return ["type": "image_url", "image_url": image]
    case (.image, .fileID):
      throw .untranslatable("an uploaded image", field: attachment.field, to: .chat)
    case (.document(let name), .base64):
      return ["type": "file", "file": .compact(["filename": .string(name), "file_data": url])]
    case (.document, .fileID(let id)): return ["type": "file", "file": ["file_id": .string(id)]]
    case (.document, .url):
      throw .untranslatable("a document from a URL", field: attachment.field, to: .chat)
    }
  }

  private static func tool(_ tool: ModelRequest.Tool) -> JSONValue {
    let function = JSONValue.compact([
      "name": .string(tool.name), "description": tool.description?.value,
      "parameters": tool.parameters, "strict": tool.isStrict.map(JSONValue.bool),
    ])
    return ["type": "function", "function": function]
  }

  private static func toolChoice(_ choice: ModelRequest.ToolChoice) -> JSONValue {
    switch choice {
    case .auto: "auto"
    case .none: "none"
    case .required: "required"
    case .tool(let name): ["type": "function", "function": ["name": .string(name)]]
    }
  }

  private static func responseFormat(_ format: ModelRequest.OutputFormat) -> JSONValue {
    guard case .jsonSchema(let name, let schema, let isStrict) = format else {
      return ["type": "json_object"]
    }
    let definition = JSONValue.compact([
      "name": .string(name), "schema": schema, "strict": isStrict.map(JSONValue.bool),
    ])
    return ["type": "json_schema", "json_schema": definition]
  }
}

extension JSONObject {
  /// Adds the members of `other` that this object does not have.
  func adding(_ other: JSONObject) -> JSONObject {
    var object = self
    for (key, value) in other.members where object[key] == nil { object[key] = value }
    return object
  }
}
