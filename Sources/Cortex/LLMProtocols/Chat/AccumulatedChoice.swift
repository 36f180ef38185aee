package import JSON

/// One choice (alternative response) of a chat completions stream, assembled from its deltas.
package struct AccumulatedChoice: Sendable {
  /// A function call by the model.
  package struct ToolCall: Sendable, Hashable {
    package let id: String
    package let name: String
    /// The arguments as the model wrote them. They may not be valid JSON.
    package let arguments: String

    package init(id: String, name: String, arguments: String) {
      self.id = id
      self.name = name
      self.arguments = arguments
    }
  }

  package let index: Int
  package private(set) var finishReason: String?
  private var message = DeltaValue.object([])
  private var logprobs = DeltaValue.null
  /// Provider-specific fields of the choice. The last value wins.
  private var extras: [(key: String, value: [UInt8])] = []

  init(index: Int) { self.index = index }

  mutating func add(
    _ choice: ChatCompletionChunk.Choice, limits: CompletionAccumulator.Limits
  ) throws(AccumulationError) {
    if let delta = choice.delta { try message.merge(delta, limits: limits) }
    if let reason = choice.finishReason { finishReason = reason }
    for (key, value) in choice.node.members {
      switch key {
      case "index", "delta", "finish_reason": break
      case "logprobs": try logprobs.merge(value, limits: limits)
      default: try keep(key, value, limits)
      }
    }
  }

  private mutating func keep(
    _ key: String, _ value: JSONNode, _ limits: CompletionAccumulator.Limits
  ) throws(AccumulationError) {
    if value.isNull { return }
    if let index = extras.firstIndex(where: { $0.key == key }) {
      extras[index].value = Array(value.rawBytes)
      return
    }
    guard extras.count < limits.members else { throw .tooManyMembers(limit: limits.members) }
    extras.append((key, Array(value.rawBytes)))
  }

  /// Nil if the model produced no text, for example with only tool calls.
  package var content: String? { message["content"]?.text?.decoded }

  /// The tool calls in index order, omitting those without a name.
  package var toolCalls: [ToolCall] {
    (message["tool_calls"]?.elements ?? []).compactMap { call in
      guard let name = call["function"]?["name"]?.text?.decoded else { return nil }
      return ToolCall(
        id: call["id"]?.text?.decoded ?? "",
        name: name,
        arguments: call["function"]?["arguments"]?.text?.decoded ?? "")
    }
  }

  func write(to writer: inout JSONWriter) {
    writer.object { choice in
      choice.field("index", index)
      choice.key("message")
      writeMessage(to: &choice)
      choice.key("logprobs")
      logprobs.write(to: &choice)
      choice.optionalField("finish_reason", finishReason)
      for (key, value) in extras {
        choice.key(key)
        choice.raw(value)
      }
    }
  }

  /// Writes the assistant message for the next request, including provider-specific fields.
  package func writeMessage(to writer: inout JSONWriter) {
    guard case .object(let members) = message else { return writer.null() }
    writer.object { object in
      if message["role"] == nil { object.field("role", "assistant") }
      for name in ["content", "refusal"] where message[name] == nil {
        object.optionalField(name, nil)
      }
      for (key, value) in members {
        object.key(key)
        if key == "tool_calls" {
          Self.writeToolCalls(value, to: &object)
        } else {
          value.write(to: &object)
        }
      }
    }
  }

  /// Omits `index`, which tool calls have only in streams.
  private static func writeToolCalls(_ calls: DeltaValue, to writer: inout JSONWriter) {
    writer.beginArray()
    for call in calls.elements {
      guard case .object(let members) = call else { continue }
      DeltaValue.object(members.filter { $0.key != "index" }).write(to: &writer)
    }
    writer.endArray()
  }
}
