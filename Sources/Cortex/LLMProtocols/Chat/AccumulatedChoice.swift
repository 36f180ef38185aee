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
  /// The message without its tool calls.
  private var message = DeltaValue.object([])
  private var calls: [DeltaValue] = []
  private var indexer = ToolCallIndexer()
  private var logprobs = DeltaValue.null
  /// Provider-specific fields of the choice. The last value wins.
  private var extras: [(key: String, value: [UInt8])] = []

  init(index: Int) { self.index = index }

  mutating func add(
    _ choice: ChatCompletionChunk.Choice, limits: CompletionAccumulator.Limits
  ) throws(AccumulationError) {
    if let delta = choice.delta { try add(delta: delta, limits) }
    if let reason = choice.finishReason { finishReason = reason }
    for (key, value) in choice.node.members {
      switch key {
      case "index", "delta", "finish_reason": break
      case "logprobs": try logprobs.merge(value, limits: limits)
      default: try keep(key, value, limits)
      }
    }
  }

  private mutating func add(
    delta: JSONNode, _ limits: CompletionAccumulator.Limits
  ) throws(AccumulationError) {
    try message.merge(members: delta.members.filter { $0.key != "tool_calls" }, limits: limits)
    for call in delta.member("tool_calls")?.elements ?? [] {
      let number = indexer.number(of: call)
      guard number < limits.toolCalls else { throw .tooManyToolCalls(limit: limits.toolCalls) }
      if number == calls.count { calls.append(.null) }
      // Calls have an index only in streams.
      try calls[number].merge(members: call.members.filter { $0.key != "index" }, limits: limits)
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

  /// The tool calls in order of appearance, omitting those without a name.
  package var toolCalls: [ToolCall] {
    calls.compactMap { call in
      guard let name = call["function"]?["name"]?.text?.decoded, !name.isEmpty else { return nil }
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
        value.write(to: &object)
      }
      guard !calls.isEmpty else { return }
      object.key("tool_calls")
      DeltaValue.list(calls).write(to: &object)
    }
  }
}
