import JSON

/// Encodes a request for a provider's `/v1/responses`.
enum ResponsesRequestEncoder {
  static func encode(_ request: inout ModelRequest) throws(APIError) -> JSONValue {
    guard request.stopSequences.isEmpty else {
      throw .untranslatable(
        "A stop sequence", field: request.api == .messages ? "stop_sequences" : "stop",
        to: .responses)
    }
    request.ignoreCacheMarkers()
    if request.topK != nil { request.ignoredFields.append("top_k") }
    let tools = request.tools.map(function) + [request.webSearch.map(webSearch)].compactMap { $0 }
    // Models that do not reason refuse `include` and `summary`.
    let reasons = request.effort != nil && request.effort != "none"
    let summary: JSONValue? = reasons && request.reasoningDisplay == .shown ? "auto" : nil
    let include: JSONValue? = reasons ? ["reasoning.encrypted_content"] : nil
    return .compact([
      "model": request.model.map(JSONValue.string),
      "input": .array(request.messages.enumerated().flatMap { items(of: $1, at: $0) }),
      "tools": tools.isEmpty ? nil : .array(tools),
      "tool_choice": tools.isEmpty ? nil : request.toolChoice.map(toolChoice),
      "parallel_tool_calls": tools.isEmpty
        ? nil : request.allowsParallelToolCalls.map(JSONValue.bool),
      "max_output_tokens": request.maximumOutputTokens.map { JSONValue($0) },
      "temperature": request.temperature.map { JSONValue($0) },
      "top_p": request.topP.map { JSONValue($0) },
      "reasoning": request.effort.map { .compact(["effort": .string($0), "summary": summary]) },
      "include": include,
      "text": request.outputFormat.map { ["format": format($0)] },
      "safety_identifier": request.user.map(JSONValue.string),
      "service_tier": request.serviceTier.map(JSONValue.string),
      "store": .bool(false),
      "stream": request.isStreaming ? .bool(true) : nil,
    ])
  }

  // MARK: Input

  /// System messages stay in `input`, because JSON mode does not look for the word "JSON" in
  /// `instructions`.
  private static func items(of message: ModelMessage, at index: Int) -> [JSONValue] {
    var items: [JSONValue] = []
    var content: [ModelMessage.Part] = []
    func endMessage() {
      guard !content.isEmpty else { return }
      items.append([
        "type": "message", "role": .string(message.role.rawValue), "content": encode(content),
      ])
      content = []
    }
    for part in withoutTrailingReasoning(message.parts) {
      let item: JSONValue?
      switch part {
      case .text, .attachment:
        content.append(part)
        continue
      case .cacheMarker: continue
      case .reasoning(let text, let signature):
        item = reasoning(text, signature, id: "rs_\(index)_\(items.count)")
      case .toolCall(let id, let name, let arguments):
        item = [
          "type": "function_call", "call_id": callID(id), "name": .string(name),
          "arguments": arguments.isEmpty ? "{}" : arguments.value,
        ]
      case .toolResult(let id, let result, let isError):
        let output = encode(isError ? [.text("Error:")] + result : result)
        item = ["type": "function_call_output", "call_id": callID(id), "output": output]
      }
      guard let item else { continue }
      endMessage()
      items.append(item)
    }
    endMessage()
    return items
  }

  /// OpenAI refuses reasoning that no output follows. It moves to the front, or is left out if the
  /// message has nothing else.
  private static func withoutTrailingReasoning(
    _ parts: [ModelMessage.Part]
  ) -> [ModelMessage.Part] {
    let last = parts.lastIndex { if case .reasoning = $0 { false } else { true } }
    guard let last else { return [] }
    return Array(parts[(last + 1)...] + parts[...last])
  }

  /// Returns nil for reasoning that a provider of another API has signed.
  private static func reasoning(
    _ text: JSONString, _ signature: ReasoningSignature?, id: String
  ) -> JSONValue? {
    guard let signature else {
      guard !text.isEmpty else { return nil }
      // The form that llama-server and vLLM read.
      return [
        "type": "reasoning", "id": .string(id), "summary": [],
        "content": [["type": "reasoning_text", "text": text.value]],
      ]
    }
    guard signature.kind == .encrypted else { return nil }
    // With an ID, OpenAI would also expect the original IDs of the items that follow.
    return [
      "type": "reasoning", "encrypted_content": .string(signature.value),
      "summary": text.isEmpty ? [] : [["type": "summary_text", "text": text.value]],
    ]
  }

  /// Call IDs have the same length limit as tool names.
  private static func callID(_ id: ToolCallID) -> JSONValue { .string(ToolName(id.value).upstream) }

  /// Returns a string unless there are attachments, because every server accepts that form.
  private static func encode(_ content: [ModelMessage.Part]) -> JSONValue {
    let texts = content.compactMap(\.text)
    if texts.count == content.count { return texts.joined(separator: "\n\n").value }
    return .array(
      content.map { part in
        if case .attachment(let attachment) = part { return encode(attachment) }
        return ["type": "input_text", "text": part.text?.value ?? ""]
      })
  }

  private static func encode(_ attachment: Attachment) -> JSONValue {
    let url = attachment.source.url?.value
    switch (attachment.kind, attachment.source) {
    case (.image(let detail), .fileID(let id)):
      return ["type": "input_image", "file_id": .string(id), "detail": .string(detail ?? "auto")]
    case (.image(let detail), _):
      return .compact([
        "type": "input_image", "image_url": url, "detail": .string(detail ?? "auto"),
      ])
    case (.document, .fileID(let id)): return ["type": "input_file", "file_id": .string(id)]
    case (.document, .url): return .compact(["type": "input_file", "file_url": url])
    case (.document(let filename), .base64):
      return .compact(["type": "input_file", "filename": .string(filename), "file_data": url])
    }
  }

  // MARK: Tools and format

  /// `strict` is always sent, because only this API defaults to true.
  private static func function(_ tool: ModelRequest.Tool) -> JSONValue {
    .compact([
      "type": "function", "name": .string(tool.name),
      "description": tool.description?.value, "parameters": tool.parameters,
      "strict": .bool(tool.isStrict ?? false),
    ])
  }

  private static func webSearch(_ search: ModelRequest.WebSearch) -> JSONValue {
    guard !search.allowedDomains.isEmpty else { return ["type": "web_search"] }
    let domains = JSONValue.array(search.allowedDomains.map(JSONValue.string))
    return ["type": "web_search", "filters": ["allowed_domains": domains]]
  }

  private static func toolChoice(_ choice: ModelRequest.ToolChoice) -> JSONValue {
    switch choice {
    case .auto: "auto"
    case .none: "none"
    case .required: "required"
    case .tool(let name): ["type": "function", "name": .string(name)]
    }
  }

  private static func format(_ format: ModelRequest.OutputFormat) -> JSONValue {
    switch format {
    case .jsonObject: ["type": "json_object"]
    case .jsonSchema(let name, let schema, let isStrict):
      [
        "type": "json_schema", "name": .string(name), "schema": schema,
        "strict": .bool(isStrict ?? false),
      ]
    }
  }
}
