package import JSON

/// The response of `/v1/models`.
package struct ModelList: Sendable {
  /// A model entry. Provider-specific fields are preserved.
  package struct Model: Sendable {
    package let id: String
    /// Seconds since 1970, if the provider reports it.
    package let created: Int?
    /// The entry as JSON.
    package let raw: [UInt8]

    package init(id: String, created: Int? = nil, raw: [UInt8]) {
      self.id = id
      self.created = created
      self.raw = raw
    }

    /// Returns nil if the entry has no ID.
    package init?(_ entry: JSONNode) {
      guard let id = entry.member("id")?.string else { return nil }
      self.init(id: id, created: entry.member("created")?.integer, raw: Array(entry.rawBytes))
    }

    /// `created` is in seconds since 1970.
    package init(id: String, created: Int, owner: String) {
      var writer = JSONWriter(reserving: 96)
      writer.object { model in
        model.field("id", id)
        model.field("object", "model")
        model.field("created", created)
        model.field("owned_by", owner)
      }
      self.init(id: id, created: created, raw: writer.bytes)
    }
  }

  package let models: [Model]

  /// Parses a provider's list and skips entries without an ID. Throws if the body is not JSON.
  package init(
    parsing bytes: [UInt8], limits: JSONDocument.Limits = .init()
  ) throws(JSONError) {
    let root = try JSONDocument(parsing: bytes, limits: limits).root
    models = (root.member("data")?.elements ?? []).compactMap { Model($0) }
  }
}
