package import JSON

/// Encodes a chat completions stream that the server generates itself, such as an agent's response.
package struct ChunkEncoder: Sendable {
  package let id: String
  package let model: String
  /// Seconds since 1970.
  package let created: Int
  /// Whether the client requested usage. Every chunk then has the member, null until the last.
  package let includesUsage: Bool

  package init(id: String, model: String, created: Int, includesUsage: Bool) {
    self.id = id
    self.model = model
    self.created = created
    self.includesUsage = includesUsage
  }

  /// The first chunk.
  package func role() -> [UInt8] {
    delta { delta in
      delta.field("role", "assistant")
      delta.field("content", "")
    }
  }

  /// Encodes a chunk whose delta members `body` writes. `logprobs` is raw JSON.
  package func delta(
    finishReason: String? = nil, logprobs: ArraySlice<UInt8>? = nil,
    _ body: (inout JSONWriter) -> Void
  ) -> [UInt8] {
    chunk { list in
      list.object { object in
        object.field("index", 0)
        object.object("delta", body)
        object.key("logprobs")
        object.raw(logprobs ?? ArraySlice("null".utf8))
        object.optionalField("finish_reason", finishReason)
      }
    }
  }

  /// The last chunk before `[DONE]`, without choices.
  package func usage(_ usage: TokenUsage) -> [UInt8] { chunk(usage: usage) { _ in } }

  /// The data of a stream's last event.
  package static let done = Array("[DONE]".utf8)

  private func chunk(
    usage: TokenUsage? = nil, choices: (inout JSONWriter) -> Void
  ) -> [UInt8] {
    var writer = JSONWriter(reserving: 256)
    writer.object { chunk in
      chunk.field("id", id)
      chunk.field("object", "chat.completion.chunk")
      chunk.field("created", created)
      chunk.field("model", model)
      chunk.array("choices", choices)
      if let usage {
        chunk.key("usage")
        usage.write(to: &chunk)
      } else if includesUsage {
        chunk.optionalField("usage", nil)
      }
    }
    return writer.bytes
  }
}
