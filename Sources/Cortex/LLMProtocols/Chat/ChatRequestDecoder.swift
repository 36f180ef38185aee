import JSON

/// Decodes a client's Chat Completions request.
struct ChatRequestDecoder {
  private static let translatedFields: Set<String> = [
    "model", "messages", "tools", "tool_choice", "parallel_tool_calls", "max_tokens",
    "max_completion_tokens", "temperature", "top_p", "top_k", "stop", "reasoning_effort",
    "response_format", "stream", "stream_options", "user", "safety_identifier", "service_tier",
    "web_search_options",
  ]

  /// Fields that change the result and that no other API has, with the values that have no effect.
  /// `seed` and the penalties only tune the sampling, so they are dropped and reported instead.
  private static let untranslatableFields: KeyValuePairs<String, [JSONValue]> = [
    "n": [1], "logprobs": [false], "top_logprobs": [0], "logit_bias": [[:]],
    "modalities": [["text"]], "audio": [], "functions": [[]], "function_call": ["none", "auto"],
  ]

  let body: RequestField
  let limits: RequestLimits

  func decode() throws(APIError) -> ModelRequest {
    for (name, neutralValues) in Self.untranslatableFields {
      guard let field = try body.field(name), !neutralValues.contains(try field.value()) else {
        continue
      }
      throw field.unsupported("this value")
    }
    var request = ModelRequest(api: .chat)
    request.ignoredFields = body.names(
      otherThan: Self.translatedFields.union(Self.untranslatableFields.map(\.key)))
    for message in try body.required("messages").elements(atMost: limits.messages) {
      try add(message.object(), to: &request.messages)
      try request.messages.appendCacheMarker(of: message)
    }
    for tool in try body.field("tools")?.elements(atMost: limits.tools) ?? [] {
      request.tools.append(try self.tool(tool.object()))
    }
    if let options = try body.field("web_search_options") {
      request.webSearch = .init(field: options.path, isRequired: true)
    }
    if let choice = try body.field("tool_choice") { request.toolChoice = try toolChoice(choice) }
    request.allowsParallelToolCalls = try body.field("parallel_tool_calls")?.bool()
    request.maximumOutputTokens = try body.field("max_completion_tokens", or: "max_tokens")?
      .integer(atLeast: 1)
    try request.decodeCommonFields(of: body)
    if let stop = try body.field("stop") {
      request.stopSequences = stop.node.isString ? [try stop.string()] : try stop.strings()
    }
    request.effort = try body.field("reasoning_effort")?.string()
    request.outputFormat = try outputFormat()
    request.includesUsage = try body.field("stream_options")?.field("include_usage")?.bool() == true
    request.user = try body.field("safety_identifier", or: "user")?.string()
    request.serviceTier = try body.field("service_tier")?.string()
    return request
  }

  private func add(_ message: RequestField, to messages: inout [ModelMessage]) throws(APIError) {
    let role = try message.required("role")
    switch try role.string() {
    case "system", "developer":
      messages.append(try parts(message.required("content"), allowsAttachments: false), as: .system)
    case "user": messages.append(try parts(message.required("content")), as: .user)
    case "assistant": messages.append(try assistantParts(message), as: .assistant)
    case "tool":
      let id = ToolCallID(carried: try message.required("tool_call_id").string())
      let content = try parts(message.field("content"))
      messages.append(.toolResult(id, content: content), as: .user)
    case "function": throw role.unsupported("the role 'function'")
    default: throw role.typeMismatch("'system', 'developer', 'user', 'assistant' or 'tool'")
    }
  }

  private func assistantParts(_ message: RequestField) throws(APIError) -> [ModelMessage.Part] {
    for name in ["audio", "function_call"] {
      if let field = try message.field(name) { throw field.unsupported("this field") }
    }
    var parts = try reasoning(message)
    parts += try self.parts(message.field("content"), allowsAttachments: false)
    parts += try self.parts(message.field("refusal"), allowsAttachments: false)
    for call in try message.field("tool_calls")?.elements(atMost: limits.messages) ?? [] {
      try requireFunction(call.object())
      let function = try call.required("function").object()
      parts.append(
        .toolCall(
          id: ToolCallID(carried: try call.required("id").string()),
          name: ToolName(try function.required("name").string()).upstream,
          arguments: try function.field("arguments")?.text() ?? ""))
      parts += try .cacheMarker(of: call) + .cacheMarker(of: function)
    }
    return parts
  }

  /// Prefers the signed reasoning that the gateway put into `reasoning_details`.
  private func reasoning(_ message: RequestField) throws(APIError) -> [ModelMessage.Part] {
    var parts: [ModelMessage.Part] = []
    for detail in try message.field("reasoning_details")?.elements(atMost: limits.messages) ?? [] {
      guard let carried = try detail.field("signature")?.string(),
        carried.hasPrefix(ReasoningSignature.prefix)
      else { continue }
      let text = try detail.field("text")?.text() ?? ""
      parts.append(.reasoning(text, ReasoningSignature(carried: carried, native: .fields)))
    }
    guard parts.isEmpty,
      let text = try message.field("reasoning_content", or: "reasoning")?.text(), !text.isEmpty
    else { return parts }
    return [.reasoning(text, nil)]
  }

  private func parts(
    _ content: RequestField?, allowsAttachments: Bool = true
  ) throws(APIError) -> [ModelMessage.Part] {
    guard let content else { return [] }
    return try content.content(of: "parts", atMost: limits.messages) {
      part, type throws(APIError) in
      switch type {
      case "refusal": return .text(try part.required("refusal").text())
      case "image_url" where allowsAttachments: return [.attachment(try image(part))]
      case "file" where allowsAttachments: return [.attachment(try file(part))]
      default: throw part.unsupported("a part of type '\(type)' in this message")
      }
    }
  }

  private func image(_ part: RequestField) throws(APIError) -> Attachment {
    let image = try part.required("image_url")
    let url = try (image.node.isString ? image : image.object().required("url")).text()
    return Attachment(
      kind: .image(detail: try image.field("detail")?.string()), source: .init(url: url),
      field: part.path)
  }

  private func file(_ part: RequestField) throws(APIError) -> Attachment {
    let file = try part.required("file").object()
    let source: Attachment.Source =
      if let id = try file.field("file_id") {
        .fileID(try id.string())
      } else {
        .init(fileData: try file.required("file_data").text())
      }
    let name = try file.field("filename")?.string() ?? "document.pdf"
    return Attachment(kind: .document(filename: name), source: source, field: part.path)
  }

  private func tool(_ tool: RequestField) throws(APIError) -> ModelRequest.Tool {
    try requireFunction(tool)
    let function = try tool.required("function").object()
    let innerMarker = try CacheMarker(of: function)
    return ModelRequest.Tool(
      clientName: ToolName(try function.required("name").string()),
      description: try function.field("description")?.text().copied,
      parameters: try function.field("parameters")?.object().value()
        ?? ["type": "object", "properties": [:]],
      isStrict: try function.field("strict")?.bool(),
      cacheMarker: try CacheMarker(of: tool) ?? innerMarker)
  }

  private func toolChoice(_ choice: RequestField) throws(APIError) -> ModelRequest.ToolChoice {
    switch choice.node.string {
    case "auto": return .auto
    case "none": return .none
    case "required": return .required
    case _?: throw choice.typeMismatch("'auto', 'none', 'required' or an object")
    case nil:
      try requireFunction(choice.object())
      return .tool(ToolName(try choice.required("function").required("name").string()).upstream)
    }
  }

  private func requireFunction(_ object: RequestField) throws(APIError) {
    guard let type = try object.field("type"), try type.string() != "function" else { return }
    throw type.unsupported("a type other than 'function'")
  }

  private func outputFormat() throws(APIError) -> ModelRequest.OutputFormat? {
    guard let format = try body.field("response_format")?.object() else { return nil }
    let type = try format.required("type")
    switch try type.string() {
    case "text": return nil
    case "json_object": return .jsonObject
    case "json_schema":
      let definition = try format.required("json_schema").object()
      return .jsonSchema(
        name: try definition.field("name")?.string() ?? "output",
        schema: try definition.required("schema").object().value(),
        isStrict: try definition.field("strict")?.bool())
    default: throw type.typeMismatch("'text', 'json_object' or 'json_schema'")
    }
  }
}
