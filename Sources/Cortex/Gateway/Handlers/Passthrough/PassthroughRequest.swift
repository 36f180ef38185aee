import JSON
import LLMProtocols

/// A JSON request of which only `model` is interpreted.
struct PassthroughRequest {
  let root: JSONNode
  let model: String?

  /// - Throws: Status 413 if the body is too large, or 400 if it is invalid.
  init(parsing bytes: [UInt8], limits: RequestLimits) throws(APIError) {
    let body = try RequestBody(parsing: bytes, limits: limits)
    root = body.root
    model = try body.model()
    // The response shows whether it is a stream, so only the type is checked.
    _ = try body.bool("stream")
  }

  /// The estimated size of the prompt.
  var estimatedTokens: Int { TokenEstimate.tokens(in: root) }

  /// Returns the client's bytes unchanged, unless the provider has another name for the model.
  func upstreamBody(model: String?) throws(APIError) -> [UInt8] {
    guard let model, model != self.model else { return root.document.bytes }
    var edits = JSONObjectEdits(root)
    edits.set("model", to: model)
    return try edits.editedBody()?.bytes ?? root.document.bytes
  }
}
