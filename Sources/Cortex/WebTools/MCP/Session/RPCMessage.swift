import Core
import JSON

/// A JSON-RPC 2.0 message from a Model Context Protocol (MCP) server
/// (https://www.jsonrpc.org/specification).
enum RPCMessage: Sendable {
  case result(id: Int?, JSONNode)
  /// The ID is nil if the server could not parse the request's.
  case error(id: Int?, RPCError)
  /// `id` is raw JSON, to be echoed unchanged.
  case request(id: ArraySlice<UInt8>, method: String)
  case notification(method: String, params: JSONNode?)

  /// Parses one message, or a batch as revision 2025-03-26 allows.
  static func read(_ bytes: [UInt8], limit: Int) throws(JSONError) -> [RPCMessage] {
    let limits = JSONDocument.Limits(bytes: limit, depth: 100, values: 1 << 18)
    let root = try JSONDocument(parsing: bytes, limits: limits).root
    var messages: [RPCMessage] = []
    for element in root.isArray ? root.elements : [root] {
      if let message = try RPCMessage(element) { messages.append(message) }
    }
    return messages
  }

  /// Returns nil if the value is not a JSON-RPC message.
  private init?(_ node: JSONNode) throws(JSONError) {
    let id = try node.field("id")
    if let method = try node.field("method")?.string {
      if let id, !id.isNull {
        guard id.isString || id.number != nil else { return nil }
        self = .request(id: id.rawBytes, method: method)
      } else {
        self = .notification(method: method, params: try node.field("params"))
      }
      return
    }
    // Some servers echo numeric IDs as strings.
    let numericID = id?.integer ?? id?.string.flatMap { Int($0) }
    if let error = try node.field("error"), error.isObject {
      self = .error(id: numericID, try RPCError(error))
    } else if let result = try node.field("result"), result.isObject {
      self = .result(id: numericID, result)
    } else {
      return nil
    }
  }
}

/// A JSON-RPC error object.
struct RPCError: Sendable {
  static let methodNotFound = -32601

  let code: Int
  /// The message, shortened to one line.
  let message: String

  init(_ error: JSONNode) throws(JSONError) {
    code = try error.field("code")?.integer ?? 0
    message = (try error.field("message")?.string ?? "").oneLine(to: 500)
  }
}
