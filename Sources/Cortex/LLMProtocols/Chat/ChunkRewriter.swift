import JSON

/// Edits the chunks of a provider's chat completions stream before the gateway forwards them, so
/// that they match the client's request. It changes as little as possible.
package struct ChunkRewriter: Sendable {
  /// Whether to remove usage that only the gateway requested.
  package var hidesUsage: Bool

  /// The first chunk's `id` and `created` are applied to all chunks, because some providers vary
  /// them.
  private var id: String?
  private var created: Int?
  private var choicesWithRole: Set<Int> = []

  package init(hidesUsage: Bool) { self.hidesUsage = hidesUsage }

  /// Returns the event data for the client, or nil to drop the chunk.
  package mutating func rewrite(_ chunk: ChatCompletionChunk, data: [UInt8]) -> [UInt8]? {
    var edits = JSONObjectEdits(chunk.root)
    if hidesUsage, chunk.usage != nil, chunk.choices.isEmpty {
      // llama-server's `timings` move to this chunk when usage is requested. They are kept, with a
      // choice, because clients that request no usage expect one in every chunk.
      guard chunk.root.members.contains(where: { $0.key != "usage" && $0.value.isObject }) else {
        return nil
      }
      edits.set("choices", to: #"[{"index":0,"delta":{},"finish_reason":null}]"#.utf8)
    }
    if hidesUsage, chunk.hasUsageMember { edits.remove("usage") }
    keepIdentity(of: chunk, in: &edits)
    removeRepeatedRoles(of: chunk, in: &edits)
    if edits.isEmpty { return data }
    // A chunk with a duplicate key cannot be edited, so forward it unchanged.
    return (try? edits.applied()) ?? data
  }

  /// Ollama sends the role in every chunk. The stream helper of OpenAI's Python SDK concatenates
  /// them, and the client's next request then has the role "assistantassistant".
  private mutating func removeRepeatedRoles(
    of chunk: ChatCompletionChunk, in edits: inout JSONObjectEdits
  ) {
    var repeated: [Int] = []
    for (position, choice) in chunk.choices.enumerated() where choice.hasRole {
      if choicesWithRole.contains(choice.index) {
        repeated.append(position)
      } else if choicesWithRole.count < ChatCompletionChunk.maximumChoices {
        choicesWithRole.insert(choice.index)
      }
    }
    guard !repeated.isEmpty, let node = chunk.root.member("choices"),
      var choices = (try? JSONValue(node))?.array
    else { return }
    for position in repeated { choices[position]["delta"]?["role"] = nil }
    edits.set("choices", to: JSONValue.array(choices).encoded)
  }

  private mutating func keepIdentity(
    of chunk: ChatCompletionChunk, in edits: inout JSONObjectEdits
  ) {
    // Azure's first chunk, which is about the prompt, has an empty id.
    guard let chunkID = chunk.root.member("id"), chunkID.isString, !chunkID.isString("") else {
      return
    }
    if let id {
      if !chunkID.isString(id) { edits.set("id", to: id) }
    } else {
      id = chunkID.string
    }
    guard let chunkCreated = chunk.created else { return }
    if let created {
      if chunkCreated != created { edits.set("created", to: String(created).utf8) }
    } else {
      created = chunkCreated
    }
  }
}
