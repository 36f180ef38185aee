import JSON
import LLMProtocols

/// Merges the streams of all model calls (rounds) of an agent response into one chat completions
/// stream for the client, with one ID, role and finish reason.
struct ResponseWriter: Sendable {
  /// Members that hold signatures. Clients merge deltas, so those of several rounds would corrupt
  /// each other. Only the last round's are sent.
  private static let signatureKeys = ["reasoning_details", "extra_content", "thinking_blocks"]
  private static let withheldKeys = signatureKeys + ["role", "tool_calls", "function_call"]

  /// Whether the client has received anything of the current round.
  private(set) var hasRoundOutput = false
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
      !Self.withheldKeys.contains(key) && !value.isNull
        && !(value.isString && value.rawBytes.count == 2)
    }
    guard !members.isEmpty else { return nil }
    hasRoundOutput = true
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

  mutating func nextRound() { (needsBreak, hasRoundOutput) = (hasText, false) }

  /// Returns one chunk with the complete calls of the client's tools, and their extension fields.
  mutating func calls(in message: AgentMessage, named names: Set<String>) throws -> [UInt8] {
    let calls = (try JSONValue(parsing: message.bytes)["tool_calls"]?.array ?? [])
      .filter { names.contains($0["function"]?["name"]?.string ?? "") }
    return encoder.delta { output in
      addRole(to: &output)
      output.array("tool_calls") { list in
        for (index, call) in calls.enumerated() {
          var call = call
          call["index"] = .number(String(index))
          call.write(to: &list)
        }
      }
    }
  }

  /// Returns the last chunks. `response` is that of the last round.
  mutating func end(
    _ reason: String, after response: AccumulatedChoice, usage: TokenUsage
  ) throws -> [[UInt8]] {
    let message = try response.messageValue()
    let last = encoder.delta(finishReason: reason) { output in
      addRole(to: &output)
      for key in Self.signatureKeys {
        guard let value = message[key], value != .null else { continue }
        output.field(key, json: value)
      }
    }
    return [last] + (encoder.includesUsage ? [encoder.usage(usage)] : []) + [ChunkEncoder.done]
  }

  private mutating func addRole(to output: inout JSONWriter) {
    if !hasRole { output.field("role", "assistant") }
    hasRole = true
  }
}
