import JSON

/// A JSON-RPC request to a Model Context Protocol (MCP) server.
struct RPCRequest: Sendable {
  let method: String
  /// A JSON object.
  var params: JSONValue?
  /// Whether to request progress notifications. This requires `params`.
  var wantsProgress = false

  /// Encodes the request. Its ID is also the progress token.
  func encoded(id: Int) -> [UInt8] {
    var params = params
    if wantsProgress { params?["_meta"] = ["progressToken": .number(String(id))] }
    return Self.message(method, params) { $0.field("id", id) }
  }

  static func notification(_ method: String, _ params: JSONValue? = nil) -> [UInt8] {
    message(method, params) { _ in }
  }

  /// Encodes the response to a server's request. This client declares no capabilities, so it
  /// supports only `ping`. Sampling, roots and elicitation get "method not found".
  static func reply(to method: String, id: ArraySlice<UInt8>) -> [UInt8] {
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("jsonrpc", "2.0")
      writer.key("id")
      writer.raw(id)
      if method == "ping" {
        writer.object("result") { _ in }
      } else {
        writer.object("error") { writer in
          writer.field("code", RPCError.methodNotFound)
          writer.field("message", "Method not found: this client supports only ping")
        }
      }
    }
    return writer.bytes
  }

  private static func message(
    _ method: String, _ params: JSONValue?, _ addID: (inout JSONWriter) -> Void
  ) -> [UInt8] {
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("jsonrpc", "2.0")
      addID(&writer)
      writer.field("method", method)
      if let params {
        writer.key("params")
        params.write(to: &writer)
      }
    }
    return writer.bytes
  }
}
