import JSON

/// Encodes a request for a provider's Messages API.
enum MessagesRequestEncoder {
  /// The API has no JSON mode without a schema; see also ``JSONModeFilter``.
  private static let jsonInstruction: JSONValue =
    "Write your final response as one valid JSON object, without Markdown or any other text."

  static func encode(_ request: inout ModelRequest) throws(APIError) -> JSONValue {
    let thinking = try thinking(&request)
    if thinking != nil { removeSampling(from: &request) }
    if let tier = request.serviceTier, tier != "default", tier != "auto" {
      request.ignoredFields.append("service_tier")
    }
    // The API has one system prompt, and the roles of its messages alternate. A later system message
    // stays in its place as the user's, because a change of the system prompt voids the cache.
    var system: [JSONValue] = []
    var turns: [(role: ModelMessage.Role, blocks: [JSONValue])] = []
    var ids = ToolUseIDs()
    var breakpoints = CacheBreakpoints()
    for message in request.messages {
      var blocks: [JSONValue] = []
      for part in message.parts {
        if let block = block(ids.rename(part)) { blocks.append(block) }
        if let marker = part.cacheMarker { breakpoints.add(marker, after: &blocks) }
      }
      let role: ModelMessage.Role = message.role == .assistant ? .assistant : .user
      if message.role == .system, turns.isEmpty {
        system += blocks
      } else if turns.last?.role == role {
        turns[turns.count - 1].blocks += blocks
      } else if !blocks.isEmpty {
        turns.append((role, blocks))
      }
    }
    // Without its last message, the model would continue its previous response.
    if request.messages.last?.role == .user, turns.last?.role == .assistant {
      throw .untranslatable(
        "an empty last message", field: request.api == .chat ? "messages" : "input", to: .messages)
    }
    // Unlike the other APIs, this one does not respond to a system prompt alone.
    if turns.isEmpty { (system, turns) = ([], [(.user, system)]) }
    // The API refuses to continue text that ends with whitespace.
    if let last = turns.last, last.role == .assistant, var text = last.blocks.last?["text"]?.string
    {
      while text.last?.isWhitespace == true { text.removeLast() }
      turns[turns.count - 1].blocks[last.blocks.count - 1]["text"] = .string(text)
    }
    if case .jsonObject = request.outputFormat {
      system.append(["type": "text", "text": jsonInstruction])
    }
    let tools = tools(of: request, breakpoints: &breakpoints)
    var sections = [tools, system] + turns.map { resultsFirst($0.blocks) }
    breakpoints.apply(to: &sections, for: &request)
    let messages = zip(turns, sections.dropFirst(2)).map { turn, blocks -> JSONValue in
      ["role": .string(turn.role.rawValue), "content": .array(blocks)]
    }
    return .compact([
      "model": request.model.map(JSONValue.string),
      "max_tokens": JSONValue(request.maximumOutputTokens ?? ModelLimits().defaultOutput),
      "system": system.isEmpty ? nil : .array(sections[1]),
      "messages": .array(messages),
      "stop_sequences": request.stopSequences.isEmpty
        ? nil : .array(request.stopSequences.map { .string($0) }),
      "temperature": request.temperature.map { JSONValue($0) },
      "top_p": request.topP.map { JSONValue($0) },
      "top_k": request.topK.map { JSONValue($0) },
      "stream": request.isStreaming ? true : nil,
      "tools": tools.isEmpty ? nil : .array(sections[0]),
      "tool_choice": tools.isEmpty ? nil : toolChoice(request),
      "thinking": thinking,
      "output_config": outputConfiguration(request),
      "service_tier": request.serviceTier == "default" ? "standard_only" : nil,
      "metadata": request.user.map { ["user_id": .string($0)] },
    ])
  }

  // MARK: Thinking

  /// Returns the thinking for the request's effort, or nil if the API allows none here
  /// (https://platform.claude.com/docs/en/build-with-claude/extended-thinking).
  private static func thinking(_ request: inout ModelRequest) throws(APIError) -> JSONValue? {
    guard let effort = request.effort else { return nil }
    let field = request.api.effortField
    // The API has no lower effort, and the latest models always think.
    if request.thinksAdaptively, effort == "none" || effort == "minimal" {
      request.effort = "low"
      request.ignoredFields.append(field)
    }
    guard effort != "none" else { return nil }
    guard let wanted = ThinkingBudget.tokens(forEffort: effort) else {
      throw .invalidRequest(
        "\(field): Input should be none, minimal, low, medium, high, xhigh or max", param: field)
    }
    let forcesTool = request.toolChoice.map { $0 != .auto && $0 != .none } ?? false
    if request.thinksAdaptively {
      if forcesTool { request.ignoredFields.append("thinking") }
      return forcesTool ? nil : ["type": "adaptive", "display": "summarized"]
    }
    let limit = request.maximumOutputTokens ?? .max
    let budget = max(min(wanted, limit / 2), ThinkingBudget.minimum)
    let isAllowed = budget < limit && !forcesTool && canThink(after: request.messages)
    if !isAllowed || budget < wanted { request.ignoredFields.append(field) }
    return isAllowed ? ["type": "enabled", "budget_tokens": JSONValue(budget)] : nil
  }

  /// A turn that has already begun can continue with thinking only if the client has returned the
  /// signed thinking that it began with.
  private static func canThink(after messages: [ModelMessage]) -> Bool {
    let prompt = messages.lastIndex {
      $0.role == .user && !$0.parts.contains(where: \.isToolResult)
    }
    let turn = messages[(prompt ?? 0)...].filter { $0.role == .assistant }
    return turn.isEmpty
      || turn.flatMap(\.parts).contains { part in
        guard case .reasoning(_, let signature?) = part else { return false }
        return signature.kind == .thinking || signature.kind == .redacted
      }
  }

  /// The API rejects sampling options together with thinking.
  private static func removeSampling(from request: inout ModelRequest) {
    if request.temperature.take() != nil { request.ignoredFields.append("temperature") }
    if request.topP.take() != nil { request.ignoredFields.append("top_p") }
    if request.topK.take() != nil { request.ignoredFields.append("top_k") }
  }

  // MARK: Content

  /// Tool results must come first in their message.
  private static func resultsFirst(_ blocks: [JSONValue]) -> [JSONValue] {
    blocks.filter { $0["type"] == "tool_result" } + blocks.filter { $0["type"] != "tool_result" }
  }

  /// Returns nil for what the API rejects: blank text, and the reasoning of other APIs.
  private static func block(_ part: ModelMessage.Part) -> JSONValue? {
    switch part {
    case .text(let text):
      return text.isBlank ? nil : ["type": "text", "text": text.value]
    case .attachment(let attachment): return block(attachment)
    case .reasoning(let text, let signature?) where signature.kind == .thinking:
      return ["type": "thinking", "thinking": text.value, "signature": .string(signature.value)]
    case .reasoning(_, let signature?) where signature.kind == .redacted:
      return ["type": "redacted_thinking", "data": .string(signature.value)]
    case .reasoning, .cacheMarker: return nil
    case .toolCall(let id, let name, let arguments):
      return MessagesCodec.toolUse(id: id.value, name: name, arguments: arguments.decoded)
    case .toolResult(let id, let content, let isError):
      let content = content.compactMap { block($0) }
      return .compact([
        "type": "tool_result", "tool_use_id": .string(id.value),
        "content": content.isEmpty ? nil : .array(content), "is_error": isError ? true : nil,
      ])
    }
  }

  private static func block(_ attachment: Attachment) -> JSONValue {
    let source: JSONValue =
      switch attachment.source {
      case .base64(let type, let data):
        [
          "type": "base64", "media_type": type == "image/jpg" ? "image/jpeg" : .string(type),
          "data": data.value,
        ]
      case .url(let url): ["type": "url", "url": url.value]
      case .fileID(let id): ["type": "file", "file_id": .string(id)]
      }
    guard case .document(let name) = attachment.kind else {
      return ["type": "image", "source": source]
    }
    return ["type": "document", "source": source, "title": .string(name)]
  }

  // MARK: Options

  private static func tools(
    of request: ModelRequest, breakpoints: inout CacheBreakpoints
  ) -> [JSONValue] {
    var tools: [JSONValue] = []
    for function in request.tools {
      tools.append(tool(function))
      if let marker = function.cacheMarker { breakpoints.add(marker, after: &tools) }
    }
    if let search = request.webSearch { tools.append(tool(search)) }
    return tools
  }

  private static func tool(_ tool: ModelRequest.Tool) -> JSONValue {
    var schema = tool.parameters
    if schema["type"] == nil { schema["type"] = "object" }
    return .compact([
      "name": .string(tool.name), "description": tool.description?.value,
      "input_schema": schema, "strict": tool.isStrict == true ? true : nil,
    ])
  }

  private static func tool(_ search: ModelRequest.WebSearch) -> JSONValue {
    let domains = search.allowedDomains.map(JSONValue.string)
    return .compact([
      "type": "web_search_20250305", "name": "web_search",
      "allowed_domains": domains.isEmpty ? nil : .array(domains),
    ])
  }

  private static func toolChoice(_ request: ModelRequest) -> JSONValue? {
    let isSerial = request.allowsParallelToolCalls == false
    guard request.toolChoice != nil || isSerial else { return nil }
    var choice: JSONValue
    switch request.toolChoice ?? .auto {
    case .none: return ["type": "none"]
    case .auto: choice = ["type": "auto"]
    case .required: choice = ["type": "any"]
    case .tool(let name): choice = ["type": "tool", "name": .string(name)]
    }
    if isSerial { choice["disable_parallel_tool_use"] = true }
    return choice
  }

  private static func outputConfiguration(_ request: ModelRequest) -> JSONValue? {
    var configuration = JSONObject()
    if request.thinksAdaptively { configuration["effort"] = request.effort.map(JSONValue.string) }
    if case .jsonSchema(_, let schema, _) = request.outputFormat {
      configuration["format"] = ["type": "json_schema", "schema": schema]
    }
    return configuration.members.isEmpty ? nil : .object(configuration)
  }
}

/// Turns the IDs of tool calls into ones that the Messages API accepts: unique in the conversation,
/// and only letters, digits, `_` and `-`. Other providers use IDs such as `f.get:0` in every round.
private struct ToolUseIDs {
  private var used: Set<String> = []
  /// For each original ID, the new ID of its latest call.
  private var latest: [String: String] = [:]

  mutating func rename(_ part: ModelMessage.Part) -> ModelMessage.Part {
    switch part {
    case .toolCall(let id, let name, let arguments):
      var new = String(
        id.value.map { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") ? $0 : "_" })
      while new.isEmpty || !used.insert(new).inserted { new += "_\(used.count)" }
      latest[id.value] = new
      return .toolCall(id: ToolCallID(new), name: name, arguments: arguments)
    case .toolResult(let id, let content, let isError):
      return .toolResult(
        id: latest[id.value].map { ToolCallID($0) } ?? id, content: content, isError: isError)
    default: return part
    }
  }
}
