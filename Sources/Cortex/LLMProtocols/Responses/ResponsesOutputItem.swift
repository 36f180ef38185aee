import JSON

/// An output item for a client of the Responses API. It holds one part of the model's response.
struct ResponsesOutputItem: Sendable {
  enum Kind: Sendable, Equatable {
    case text
    case refusal
    /// Sent as a summary, which clients display and return unchanged in the next request.
    case reasoning
    case call(id: String, tool: ToolName)
  }

  let id: String
  let kind: Kind
  var text = RawText()
  var signature: ReasoningSignature?

  /// - Parameter suffix: The unique part of the item's ID.
  init(_ kind: Kind, suffix: String) {
    self.kind = kind
    let prefix =
      switch kind {
      case .text, .refusal: "msg"
      case .reasoning: "rs"
      case .call(_, let tool): tool.isCustom ? "ctc" : tool.isToolSearch ? "tsc" : "fc"
      }
    id = "\(prefix)_\(suffix)"
  }

  /// The content part of a message, or the summary part of reasoning.
  var part: JSONValue {
    let text = JSONValue.string(text.decoded)
    return switch kind {
    case .refusal: ["type": "refusal", "refusal": text]
    case .reasoning: ["type": "summary_text", "text": text]
    default: ["type": "output_text", "text": text, "annotations": [], "logprobs": []]
    }
  }

  /// The input of a custom tool. Models do not always wrap it in `{"input": …}` as they were told.
  var customInput: String {
    let arguments = text.decoded
    guard let object = try? JSONValue(parsing: arguments).object else { return arguments }
    let only = object.members.count == 1 ? object.members.first?.value : nil
    return (object["input"] ?? only)?.string ?? arguments
  }

  /// - Parameter status: `in_progress`, `completed` or `incomplete`.
  func encoded(status: String) -> JSONValue {
    let parts: JSONValue = text.isEmpty ? [] : [part]
    switch kind {
    case .text, .refusal:
      return [
        "id": .string(id), "type": "message", "role": "assistant", "status": .string(status),
        "content": status == "in_progress" ? [] : [part],
      ]
    case .reasoning:
      return .compact([
        "id": .string(id), "type": "reasoning", "summary": parts,
        "encrypted_content": signature.map { .string($0.carried) },
      ])
    case .call(let callID, let tool) where tool.isToolSearch:
      let arguments: JSONValue = (try? JSONValue(parsing: text.decoded)) ?? [:]
      return [
        "id": .string(id), "call_id": .string(callID), "status": .string(status),
        "type": "tool_search_call", "execution": "client", "arguments": arguments,
      ]
    case .call(let callID, let tool):
      let type = tool.isCustom ? "custom_tool_call" : "function_call"
      let (field, input) = tool.isCustom ? ("input", customInput) : ("arguments", text.decoded)
      return .compact([
        "id": .string(id), "call_id": .string(callID), "status": .string(status),
        "name": .string(tool.name), "namespace": tool.namespace.map(JSONValue.string),
        "type": .string(type), field: .string(input),
      ])
    }
  }
}
