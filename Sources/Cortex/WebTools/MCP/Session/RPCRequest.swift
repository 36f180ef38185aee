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
    var message: JSONValue = [
      "jsonrpc": "2.0", "id": .number(String(id)), "method": .string(method),
    ]
    message["params"] = params
    if wantsProgress { message["params"]?["_meta"] = ["progressToken": .number(String(id))] }
    return message.encoded
  }

  static func notification(_ method: String, _ params: JSONValue? = nil) -> [UInt8] {
    var message: JSONValue = ["jsonrpc": "2.0", "method": .string(method)]
    message["params"] = params
    return message.encoded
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
}
