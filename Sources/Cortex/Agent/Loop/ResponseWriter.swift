import JSON
import LLMProtocols

/// Makes one stream of all that the model says in its rounds: one id, one name of the model, one role,
/// one end.
struct ResponseWriter: Sendable {
  private let encoder: ChunkEncoder
  private var hasRole = false
  /// Whether text of an earlier round stands there already.
  private var needsBreak = false
  private var hasText = false

  init(_ encoder: ChunkEncoder) { self.encoder = encoder }

  /// What the audience gets for a chunk of the model; nil: nothing. Calls of tools and the end of the round
  /// are not for it.
  mutating func forward(_ chunk: ChatCompletionChunk) -> [UInt8]? {
    guard let choice = chunk.choices.first(where: { $0.index == 0 }), let delta = choice.delta
    else { return nil }
    let members = delta.members.filter { key, value in
      !["role", "tool_calls", "function_call"].contains(key) && !value.isNull
        && !(value.isString && value.rawBytes.count == 2)
    }
    guard !members.isEmpty else { return nil }
    return encoder.delta(logprobs: choice.node.present("logprobs")?.rawBytes) { output in
      addRole(to: &output)
      for (key, value) in members {
        output.key(key)
        if key == "content", let text = value.string {
          output.string(needsBreak ? "\n\n\(text)" : text)
          (needsBreak, hasText) = (false, true)
        } else {
          output.raw(value.rawBytes)
        }
      }
    }
  }

  /// A new round begins.
  mutating func nextRound() { needsBreak = hasText }

  /// Calls of the client's own tools, whole.
  mutating func calls(_ calls: [AccumulatedChoice.ToolCall]) -> [UInt8] {
    encoder.delta { output in
      addRole(to: &output)
      output.array("tool_calls") { list in
        for (index, call) in calls.enumerated() {
          list.object { entry in
            entry.field("index", index)
            entry.field("id", call.id)
            entry.field("type", "function")
            entry.object("function") { function in
              function.field("name", call.name)
              function.field("arguments", call.arguments)
            }
          }
        }
      }
    }
  }

  mutating func end(_ reason: String, usage: TokenUsage) -> [[UInt8]] {
    [encoder.delta(finishReason: reason) { addRole(to: &$0) }]
      + (encoder.includesUsage ? [encoder.usage(usage)] : []) + [ChunkEncoder.done]
  }

  private mutating func addRole(to output: inout JSONWriter) {
    if !hasRole { output.field("role", "assistant") }
    hasRole = true
  }
}
