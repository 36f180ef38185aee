import JSON
import LLMProtocols

/// Merges the streams of all model calls (rounds) of an agent response into one chat completions
/// stream for the client, with one ID, role and finish reason.
struct ResponseWriter: Sendable {
  private let encoder: ChunkEncoder
  private var hasRole = false
  /// Whether the next text needs a paragraph break after the text of an earlier round.
  private var needsBreak = false
  private var hasText = false

  init(_ encoder: ChunkEncoder) { self.encoder = encoder }

  /// Returns the client's chunk for a model chunk, without tool calls or the finish reason. Returns
  /// nil if nothing remains.
  mutating func forward(_ chunk: ChatCompletionChunk) -> [UInt8]? {
    guard let choice = chunk.choices.first(where: { $0.index == 0 }), let delta = choice.delta
    else { return nil }
    let members = delta.members.filter { key, value in
      !["role", "tool_calls", "function_call"].contains(key) && !value.isNull
        && !(value.isString && value.rawBytes.count == 2)
    }
    guard !members.isEmpty else { return nil }
    return encoder.delta(logprobs: choice.node.nonNullMember("logprobs")?.rawBytes) { output in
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

  mutating func nextRound() { needsBreak = hasText }

  /// Returns one chunk with the complete calls of the client's tools.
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
