import Core
import JSON

/// A message of JSON-RPC 2.0 that a server has sent (https://www.jsonrpc.org/specification).
enum RPCMessage: Sendable {
  case result(id: Int?, JSONNode)
  /// Without an id if the server could not read that of the request.
  case error(id: Int?, RPCError)
  /// - Parameter id: its text, to be sent back as it is.
  case request(id: ArraySlice<UInt8>, method: String)
  case notification(method: String, params: JSONNode?)

  static let limits = (depth: 100, values: 1 << 18)

  /// Reads one message, or several in an array, as the protocol's revision 2025-03-26 allows.
  static func read(_ bytes: [UInt8], limit: Int) throws(JSONError) -> [RPCMessage] {
    let root = try JSONDocument(
      parsing: bytes, limits: .init(bytes: limit, depth: limits.depth, values: limits.values)
    ).root
    guard root.isArray else { return try [RPCMessage(root)].compactMap { $0 } }
    var messages: [RPCMessage] = []
    for element in root.elements {
      if let message = try RPCMessage(element) { messages.append(message) }
    }
    return messages
  }

  /// - Returns: nil if it is no message.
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
    // Some servers give numbers back as texts.
    let number = id?.integer ?? id?.string.flatMap { Int($0) }
    if let error = try node.field("error"), error.isObject {
      self = .error(id: number, try RPCError(error))
    } else if let result = try node.field("result"), result.isObject {
      self = .result(id: number, result)
    } else {
      return nil
    }
  }
}

/// What a server says of a request that it did not fulfil.
struct RPCError: Sendable {
  static let methodNotFound = -32601

  let code: Int
  /// For people, one line, cut.
  let message: String

  init(_ error: JSONNode) throws(JSONError) {
    code = try error.field("code")?.integer ?? 0
    message = (try error.field("message")?.string ?? "").oneLine(to: 500)
  }
}
