import JSON

/// The response object for a client of the Responses API
/// (https://platform.openai.com/docs/api-reference/responses/object).
struct ResponsesOutput: Sendable {
  let context: ResponseContext
  var items: [ResponsesOutputItem] = []
  /// The item of a ``Compaction``, which replaces all others.
  var compaction: JSONValue?

  /// Returns an empty item for the next position.
  func makeItem(_ part: PartKind) -> ResponsesOutputItem {
    let kind: ResponsesOutputItem.Kind =
      switch part {
      case .text: .text
      case .refusal: .refusal
      case .reasoning: .reasoning
      case .toolCall(let id, let name):
        .call(id: id.carried, tool: context.clientName(ofTool: name))
      }
    return ResponsesOutputItem(kind, suffix: "\(context.id)_\(items.count)")
  }

  /// Returns `incomplete_details.reason`, or nil for a completed response. A refusal that the model
  /// explained is complete.
  func incompleteReason(_ reason: StopReason) -> String? {
    switch reason {
    case .maximumTokens: "max_output_tokens"
    case .refusal where !items.contains { $0.kind == .refusal }: "content_filter"
    default: nil
    }
  }

  var responseInProgress: JSONValue { .object(response(status: "in_progress")) }

  func response(stoppedBy reason: StopReason, usage: TokenUsage) -> JSONValue {
    let incomplete = incompleteReason(reason)
    var response = response(status: incomplete == nil ? "completed" : "incomplete")
    if let incomplete { response["incomplete_details"] = ["reason": .string(incomplete)] }
    response["usage"] = [
      "input_tokens": JSONValue(usage.input),
      "input_tokens_details": [
        "cached_tokens": JSONValue(usage.cachedInput),
        "cache_write_tokens": JSONValue(usage.cacheWrite),
      ],
      "output_tokens": JSONValue(usage.output),
      "output_tokens_details": ["reasoning_tokens": JSONValue(usage.reasoning)],
      "total_tokens": JSONValue(usage.total),
    ]
    return .object(response)
  }

  /// The code tells Codex whether to retry, to give up, or to shorten the conversation.
  func response(failedWith error: ErrorObject) -> JSONValue {
    let code =
      if error.isContextOverflow {
        "context_length_exceeded"
      } else if error.code == "rate_limit_exceeded" || error.type == "rate_limit_error" {
        "rate_limit_exceeded"
      } else {
        error.isClientError ? "invalid_prompt" : "server_error"
      }
    var response = response(status: "failed")
    response["error"] = ["code": .string(code), "message": .string(error.message)]
    return .object(response)
  }

  private func response(status: String) -> JSONObject {
    let output = items.enumerated().map { index, item in
      let isCutOff = status == "incomplete" && index == items.count - 1
      return item.encoded(status: isCutOff ? "incomplete" : "completed")
    }
    let defaults: JSONValue = [
      "id": .string("resp_\(context.id)"), "object": "response",
      "created_at": JSONValue(context.created), "status": .string(status),
      "model": .string(context.request.model ?? ""), "usage": .null,
      "output": .array(compaction.map { [$0] } ?? output),
      "error": .null, "incomplete_details": .null, "store": false, "background": false,
      "previous_response_id": .null, "instructions": .null, "max_output_tokens": .null,
      "metadata": [:], "parallel_tool_calls": true, "temperature": .null, "top_p": .null,
      "text": ["format": ["type": "text"]], "tool_choice": "auto", "tools": [],
    ]
    var response = defaults.object ?? JSONObject()
    for (name, value) in context.request.echoedFields.members { response[name] = value }
    return response
  }
}
