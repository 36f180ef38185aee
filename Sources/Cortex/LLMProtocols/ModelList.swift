import FoundationEssentials
package import JSON

/// The response of `/v1/models`, in OpenAI's or Anthropic's format.
package struct ModelList: Sendable {
  /// A model entry. Provider-specific fields are preserved.
  package struct Model: Sendable {
    package let id: String
    /// Seconds since 1970, if the provider reports it.
    package let created: Int?
    /// The entry as JSON.
    package let raw: [UInt8]
    package var limits = ModelLimits()

    package init(id: String, created: Int? = nil, raw: [UInt8]) {
      self.id = id
      self.created = created
      self.raw = raw
    }

    /// Returns nil if the entry has no ID.
    package init?(_ entry: JSONNode) {
      guard let id = entry.member("id")?.string else { return nil }
      let date = entry.member("created_at")?.string.flatMap { try? Date($0, strategy: .iso8601) }
      self.init(
        id: id,
        created: entry.member("created")?.integer ?? date.map { Int($0.timeIntervalSince1970) },
        raw: Array(entry.rawBytes))
      limits = ModelLimits(entry)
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

    /// Returns the entry under another ID, which also replaces its display name.
    package func renamed(to name: String) -> Model {
      guard name != id else { return self }
      let raw = edited { entry, edits in
        edits.set("id", to: name)
        if entry.member("display_name") != nil { edits.set("display_name", to: name) }
      }
      var model = Model(id: name, created: created, raw: raw)
      model.limits = limits
      return model
    }

    /// The entry as JSON, with all fields that OpenAI's format requires.
    package var openAIEntry: [UInt8] {
      edited { entry, edits in
        if entry.member("object")?.string == nil { edits.set("object", to: "model") }
        if entry.member("created")?.integer == nil {
          edits.set("created", to: String(created ?? 0).utf8)
        }
        if entry.member("owned_by")?.string == nil { edits.set("owned_by", to: "system") }
        setLimits(in: &edits, outputName: "max_output_tokens")
      }
    }

    /// The entry as JSON, if the provider sent it in Anthropic's format.
    package var anthropicEntry: [UInt8]? {
      guard let entry = try? JSONDocument(parsing: raw).root,
        ["type", "display_name", "created_at"].allSatisfy({ entry.member($0)?.isString == true })
      else { return nil }
      return edited { _, edits in setLimits(in: &edits, outputName: "max_tokens") }
    }

    private func setLimits(in edits: inout JSONObjectEdits, outputName: String) {
      if let input = limits.input { edits.set("max_input_tokens", to: String(input).utf8) }
      if let output = limits.output { edits.set(outputName, to: String(output).utf8) }
    }

    private func edited(_ edit: (JSONNode, inout JSONObjectEdits) -> Void) -> [UInt8] {
      guard let entry = try? JSONDocument(parsing: raw).root else { return raw }
      var edits = JSONObjectEdits(entry)
      edit(entry, &edits)
      return (try? edits.applied()) ?? raw
    }
  }

  package let models: [Model]
  /// The `after_id` of the next page, if there is one.
  package let nextPageAfter: String?

  /// Parses a provider's list and skips entries without an ID. Throws if the body is not JSON.
  package init(
    parsing bytes: [UInt8], limits: JSONDocument.Limits = .init()
  ) throws(JSONError) {
    let root = try JSONDocument(parsing: bytes, limits: limits).root
    // Some providers send a bare array.
    models = (root.member("data") ?? root).elements.compactMap { Model($0) }
    nextPageAfter =
      root.member("has_more")?.bool == true
      ? root.member("last_id")?.string ?? models.last?.id : nil
  }
}
