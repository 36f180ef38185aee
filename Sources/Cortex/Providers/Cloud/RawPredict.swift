import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1

/// Adapts a Messages request to Claude on Vertex AI, which takes the model in the path and the
/// version in the body (https://platform.claude.com/docs/en/build-with-claude/claude-on-vertex-ai).
enum RawPredict {
  /// - Parameters:
  ///   - path: The call's path. Requests for other paths than those of Messages stay unchanged.
  ///   - body: The parsed body of `request`.
  static func adapt(
    _ request: inout HTTPUpstreamRequest, basePath: String, path: String, body: JSONNode
  ) {
    guard path == "messages" || path == "messages/count_tokens" else { return }
    var edits = JSONObjectEdits(body)
    var method = "count-tokens:rawPredict"
    if path == "messages" {
      let model = PercentEncoding.encode(body.member("model")?.string ?? "")
      let isStreaming = body.member("stream")?.bool == true
      method =
        model.replacing("%40", with: "@") + (isStreaming ? ":streamRawPredict" : ":rawPredict")
      edits.remove("model")
    }
    // Vertex AI has its own name for the older version.
    let version = request.headers.first(name: "anthropic-version") ?? Provider.anthropicVersion
    edits.set(
      "anthropic_version", to: version == Provider.anthropicVersion ? "vertex-2023-10-16" : version)
    request.headers.remove(name: "anthropic-version")
    // Editing fails only for a repeated field, which the provider then reports.
    if let bytes = try? edits.applied() { request.body = .bytes([ByteBuffer(bytes: bytes)]) }
    request.target = "\(basePath)/models/\(method)"
  }
}
