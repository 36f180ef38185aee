import JSON

extension ChatCompletionRequest {
  /// What the gateway changes in a request on its way to the provider.
  package struct Changes: Sendable {
    /// The provider's name for the model.
    package var model: String?
    /// In place of a tier that is not to be used now.
    package var serviceTier: String?
    /// Whether a stream is to end with its usage, also if the client did not ask for it. The chunks
    /// must then go through a ``ChunkRewriter`` that hides it.
    package var asksForUsage: Bool

    package init(model: String? = nil, serviceTier: String? = nil, asksForUsage: Bool = true) {
      self.model = model
      self.serviceTier = serviceTier
      self.asksForUsage = asksForUsage
    }
  }

  /// The body for the provider: the very bytes of the client where nothing has to change.
  package func upstreamBody(_ changes: Changes) throws(APIError) -> [UInt8] {
    var edits = JSONObjectEdits(root)
    if let model = changes.model, model != self.model { edits.set("model", to: model) }
    if let tier = changes.serviceTier, tier != serviceTier { edits.set("service_tier", to: tier) }
    if changes.asksForUsage, isStreaming, !includesUsage {
      edits.set("stream_options", to: try streamOptionsWithUsage())
    }
    return try edits.applied(toBody: bytes)
  }

  private func streamOptionsWithUsage() throws(APIError) -> [UInt8] {
    guard let options = root.present("stream_options") else {
      return Array(#"{"include_usage":true}"#.utf8)
    }
    var edits = JSONObjectEdits(options)
    edits.set("include_usage", to: "true".utf8)
    do { return try edits.applied() } catch { throw .invalidJSON(error) }
  }
}
