import JSON

/// Repairs the thinking options of a request, and the reasoning in its history.
enum ReasoningRepair {
  /// Gemini's documented value for a call that it did not make
  /// (https://ai.google.dev/gemini-api/docs/thought-signatures#faqs).
  private static let placeholderSignature: JSONValue = "skip_thought_signature_validator"

  // MARK: Options

  static func useAdaptiveThinking(in request: inout RequestDraft) {
    guard request.api == .messages, let thinking = request["thinking"],
      let budget = thinking["budget_tokens"]?.integer
    else { return }
    request["thinking"] = ["type": "adaptive", "display": thinking["display"] ?? "summarized"]
    // Anthropic has no `minimal` effort, which lies below its smallest budget.
    request.effort =
      request.effort ?? ThinkingBudget.effort(forTokens: max(budget, ThinkingBudget.minimum))
  }

  static func useThinkingBudget(in request: inout RequestDraft) {
    guard request.api == .messages, request["thinking"]?["type"] == "adaptive" else { return }
    let budget =
      ThinkingBudget.tokens(forEffort: request.effort ?? "high") ?? ThinkingBudget.minimum
    request["thinking"] = ["type": "enabled", "budget_tokens": JSONValue(budget)]
    // Setting the limit fits the budget into it.
    let limit = request.limit
    request.limit = limit
  }

  // MARK: Chat Completions history

  /// Keeps `reasoning_content` as well, which older versions of the same servers read.
  static func copyToReasoningField(in request: inout RequestDraft) {
    guard request.api == .chat, hasMessage(with: "reasoning_content", request) else { return }
    request.editEachMessage { message in
      guard let text = message["reasoning_content"], message["reasoning"]?.string == nil else {
        return
      }
      message["reasoning"] = text
    }
  }

  static func addMissingReasoning(in request: inout RequestDraft) {
    guard request.api == .chat, hasMessage(with: "tool_calls", request) else { return }
    request.editEachMessage { message in
      guard message["role"] == "assistant", message["reasoning_content"]?.string ?? "" == "" else {
        return
      }
      // DeepSeek V4 also refuses an empty string, and checks the messages between tool calls.
      let text = message["reasoning"]?.string ?? ""
      message["reasoning_content"] = .string(text.isEmpty ? " " : text)
    }
  }

  static func addMissingThoughtSignatures(in request: inout RequestDraft) {
    guard request.api == .chat, hasMessage(with: "tool_calls", request) else { return }
    request.editEachMessage { message in
      guard var calls = message["tool_calls"]?.array, !calls.isEmpty,
        calls.allSatisfy({ $0["extra_content"]?.object == nil })
      else { return }
      calls[0]["extra_content"] = ["google": ["thought_signature": placeholderSignature]]
      message["tool_calls"] = .array(calls)
    }
  }

  private static func hasMessage(with name: String, _ request: RequestDraft) -> Bool {
    request.conversation?.containsElement { $0.nonNullMember(name) != nil } == true
  }

  // MARK: Reasoning from another provider

  /// Removes what the gateway put into a conversation while it was translated for another provider:
  /// reasoning with a wrapped signature, and the extension fields in tool call IDs.
  static func removeCarriedValues(in request: inout RequestDraft) {
    guard request.api != .chat else { return removeCarriedDetails(in: &request) }
    removeReasoning(in: &request) { $0.hasPrefix(ReasoningSignature.prefix) }
    let fields = ["id", "tool_use_id", "call_id"]
    let hasExtensions = items(of: request).contains { item in
      fields.contains { item.member($0)?.string?.containsBytes(of: ToolCallID.separator) == true }
    }
    guard hasExtensions else { return }
    editItems(of: &request) { item in
      var item = item
      for field in fields {
        if let id = item[field]?.string { item[field] = .string(ToolCallID(carried: id).value) }
      }
      return item
    }
  }

  private static func removeCarriedDetails(in request: inout RequestDraft) {
    guard hasMessage(with: "reasoning_details", request) else { return }
    request.editEachMessage { message in
      guard let details = message["reasoning_details"]?.array, !details.isEmpty else { return }
      let native = details.filter {
        $0["signature"]?.string?.hasPrefix(ReasoningSignature.prefix) != true
      }
      message["reasoning_details"] = native.isEmpty ? nil : .array(native)
    }
  }

  /// Removes Messages blocks and Responses items that hold reasoning.
  ///
  /// - Parameter isRefused: Decides by the signature, which is empty if the reasoning is plain text.
  static func removeReasoning(in request: inout RequestDraft, where isRefused: (String) -> Bool) {
    guard request.api != .chat else { return }
    func isRemoved(_ member: (String) -> String?, hasContent: Bool) -> Bool {
      switch member("type") {
      case "thinking": isRefused(member("signature") ?? "")
      case "redacted_thinking": isRefused(member("data") ?? "")
      case "reasoning":
        // An item without text or signature refers to reasoning that the provider has stored.
        isRefused(member("encrypted_content") ?? (hasContent ? "" : member("id") ?? ""))
      default: false
      }
    }
    let applies = items(of: request).contains { item in
      isRemoved(
        { item.member($0)?.string },
        hasContent:
          item.member("content")?.elements.isEmpty == false)
    }
    guard applies else { return }
    let api = request.api
    editItems(of: &request) { item in
      if isRemoved({ item[$0]?.string }, hasContent: item["content"]?.array?.isEmpty == false) {
        return nil
      }
      // OpenAI refuses an output item's ID without the reasoning item that preceded it.
      var item = item
      if api == .responses, item["role"] == "assistant" || item["call_id"] != nil {
        item["id"] = nil
      }
      return item
    }
  }

  /// The input items of a Responses request, or the content blocks of a Messages request.
  private static func items(of request: RequestDraft) -> [JSONNode] {
    guard request.api == .messages else { return request.messageNodes }
    return request.messageNodes.flatMap { $0.member("content")?.elements ?? [] }
  }

  /// Replaces or removes each of `items(of:)`. A message that loses all its blocks is removed.
  private static func editItems(of request: inout RequestDraft, _ edit: (JSONValue) -> JSONValue?) {
    let api = request.api
    request.editMessages { messages in
      messages = messages.compactMap { message in
        guard api == .messages else { return edit(message) }
        guard let blocks = message["content"]?.array, !blocks.isEmpty else { return message }
        var message = message
        message["content"] = .array(blocks.compactMap(edit))
        return message["content"] == [] ? nil : message
      }
    }
  }
}
