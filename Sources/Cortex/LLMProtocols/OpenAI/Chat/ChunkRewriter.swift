import JSON

/// Makes the chunks of a provider what a client asked for, touching only what must change.
package struct ChunkRewriter: Sendable {
  /// Whether usage was asked for only for the gateway's own sake.
  package var hidesUsage: Bool
  /// In place of the provider's name for the model.
  package var model: String?

  /// Those of the first chunk: a stream has one of each, also if a provider forgets.
  private var id: String?
  private var created: Int?

  package init(hidesUsage: Bool, model: String? = nil) {
    self.hidesUsage = hidesUsage
    self.model = model
  }

  /// The data of the event for the client: the very bytes of the provider where nothing has to
  /// change; nil if the chunk was only for the gateway.
  package mutating func rewrite(_ chunk: ChatCompletionChunk, data: [UInt8]) -> [UInt8]? {
    if hidesUsage, chunk.usage != nil, chunk.choices.isEmpty { return nil }
    var edits = JSONObjectEdits(chunk.root)
    if hidesUsage, chunk.hasUsageMember { edits.remove("usage") }
    keepIdentity(of: chunk, in: &edits)
    if let model, chunk.model != model { edits.set("model", to: model) }
    if edits.isEmpty { return data }
    // With a key that is there twice the chunk stays as it is: the client's reader may judge it.
    return (try? edits.applied()) ?? data
  }

  private mutating func keepIdentity(
    of chunk: ChatCompletionChunk, in edits: inout JSONObjectEdits
  ) {
    // Azure's first chunk, which is about the prompt, has an empty id.
    guard let chunkID = chunk.id, !chunkID.isEmpty else { return }
    if let id {
      if chunkID != id { edits.set("id", to: id) }
    } else {
      id = chunkID
    }
    guard let chunkCreated = chunk.created else { return }
    if let created {
      if chunkCreated != created { edits.set("created", to: String(created).utf8) }
    } else {
      created = chunkCreated
    }
  }
}
