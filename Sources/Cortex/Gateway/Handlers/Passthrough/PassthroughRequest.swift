import JSON
import LLMProtocols

/// A request with a JSON body that nothing is known of but its model.
struct PassthroughRequest {
  private let root: JSONNode
  private let bytes: [UInt8]
  let model: String?
  let isStreaming: Bool

  /// - Throws: status 413 for too many bytes, else 400 with what is wrong.
  init(parsing bytes: [UInt8], limits: RequestLimits) throws(APIError) {
    let body = try RequestBody(parsing: bytes, limits: limits)
    root = body.root
    self.bytes = bytes
    model = try body.model()
    isStreaming = try body.bool("stream") ?? false
  }

  /// What it probably costs, without what will be generated.
  var estimatedTokens: Int { TokenEstimate.tokens(in: root) }

  /// The body for the provider: the client's very bytes unless it calls the model otherwise.
  func upstreamBody(model: String?) throws(APIError) -> [UInt8] {
    guard let model, model != self.model else { return bytes }
    var edits = JSONObjectEdits(root)
    edits.set("model", to: model)
    return try edits.applied(toBody: bytes)
  }
}
