import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import ServiceKit

/// The HTTP request that `cortex-api chat` sends. It is sent again to resume an interrupted stream.
struct ChatRequest: Sendable {
  let body: ByteBuffer
  private let target: String
  private let headers: HTTPHeaders
  private let timeouts: ChatTimeouts

  init(_ configuration: ChatConfiguration, question: String, path: String) {
    var writer = JSONWriter(reserving: question.utf8.count + 256)
    writer.object { body in
      if let model = configuration.model { body.field("model", model) }
      body.field("stream", true)
      body.array("messages") { messages in
        if let system = configuration.system {
          messages.object { $0.message("system", system) }
        }
        messages.object { $0.message("user", question) }
      }
    }
    body = ByteBuffer(bytes: writer.bytes)
    target = (path.hasSuffix("/v1") ? path : path + "/v1") + "/chat/completions"
    var headers: HTTPHeaders = [
      "Content-Type": "application/json", "Accept": "text/event-stream",
      "User-Agent": "cortex-api-chat",
    ]
    if let key = configuration.key {
      headers.add(name: "Authorization", value: "Bearer \(key.reveal)")
    }
    if configuration.usesAgent { headers.add(name: "Cortex-Mode", value: "true") }
    self.headers = headers
    timeouts = configuration.timeouts
  }

  /// `id` is the ID of the last event received, if resuming.
  func upstream(after id: String?) -> HTTPUpstreamRequest {
    var headers = headers
    if let id { headers.add(name: "Last-Event-ID", value: id) }
    return HTTPUpstreamRequest(
      .POST, target, headers: headers, body: .bytes([body]), isIdempotent: false,
      responseTimeout: timeouts.response)
  }
}

extension JSONWriter {
  fileprivate mutating func message(_ role: String, _ content: String) {
    field("role", role)
    field("content", content)
  }
}
