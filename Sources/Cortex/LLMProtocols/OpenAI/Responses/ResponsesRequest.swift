package import JSON

/// A request to `/v1/responses`. Only the fields that the gateway needs are parsed
/// (https://platform.openai.com/docs/api-reference/responses/create).
package struct ResponsesRequest: Sendable {
  package let root: JSONNode
  /// The original body.
  package let bytes: [UInt8]
  /// Nil if a stored prompt or the server chooses the model.
  package let model: String?
  package let isStreaming: Bool
  /// Whether the response runs in the background and is polled, so it must not be cancelled.
  package let isBackground: Bool
  package let serviceTier: String?
  package let reasoningEffort: String?
  package let maximumOutputTokens: Int?

  /// Throws status 413 if the body is too large, and otherwise 400 with the field in `param`.
  package init(
    parsing bytes: [UInt8], limits: RequestLimits = RequestLimits()
  ) throws(APIError) {
    let body = try RequestBody(parsing: bytes, limits: limits)
    root = body.root
    self.bytes = bytes
    model = try body.model()
    isStreaming = try body.bool("stream") ?? false
    isBackground = try body.bool("background") ?? false
    serviceTier = try body.string("service_tier")
    if let reasoning = try body.object("reasoning") {
      reasoningEffort = try body.string("effort", in: reasoning)
    } else {
      reasoningEffort = nil
    }
    maximumOutputTokens = try body.integer("max_output_tokens", in: 0...Int.max)
    _ = try body.array("tools", atMost: limits.tools)
  }

  /// Returns the body for the provider. Unchanged fields keep their original bytes.
  package func upstreamBody(
    model: String? = nil, serviceTier: String? = nil
  ) throws(APIError) -> [UInt8] {
    var edits = JSONObjectEdits(root)
    if let model, model != self.model { edits.set("model", to: model) }
    if let serviceTier, serviceTier != self.serviceTier {
      edits.set("service_tier", to: serviceTier)
    }
    return try edits.applied(toBody: bytes)
  }

  /// The estimated prompt size. It excludes any previous response that the request continues.
  package var estimatedPromptTokens: Int {
    let input = root.member("input")
    var tokens = TokenEstimate.tokens(
      utf8Bytes: (input?.rawContents.count ?? 0)
        + (root.member("instructions")?.rawContents.count ?? 0))
    if let input, input.isArray { tokens += TokenEstimate.prompt(messages: input) }
    return tokens + TokenEstimate.tokens(utf8Bytes: root.member("tools")?.rawBytes.count ?? 0)
  }
}
