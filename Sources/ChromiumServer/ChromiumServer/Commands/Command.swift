import JSON

/// A command of the Chrome DevTools Protocol: an object with `id`, `method`, `params` and
/// `sessionId` (https://chromedevtools.github.io/devtools-protocol/).
struct Command: Sendable {
  /// The depth limit is Chromium's. `--max-command-bytes` limits the size before parsing.
  static var limits: JSONDocument.Limits { .init(bytes: .max, depth: 300, values: 1 << 23) }

  let bytes: [UInt8]
  let id: Int?
  /// The DevTools `sessionId`, which selects the attached page that receives the command.
  let session: String?
  let method: String
  let parameters: JSONNode?
  private let root: JSONNode

  /// The part of the method before the dot.
  var domain: Substring { method.prefix { $0 != "." } }

  /// Parses a whole message.
  ///
  /// - Returns: Nil if it has no method. The browser reports that error itself.
  /// - Throws: If the message is invalid or ambiguous.
  init?(parsing bytes: [UInt8]) throws(CommandError) {
    var parseError = CommandError(code: -32700, reason: "Message must be a valid JSON object")
    let method: JSONNode?
    do throws(JSONError) {
      root = try JSONDocument(parsing: bytes, limits: Self.limits).root
      // `field` throws on duplicate keys, since Chromium might read the other value.
      id = try root.field("id")?.integer
      // Chromium treats an empty session ID as none.
      session = try root.field("sessionId")?.string.flatMap { $0.isEmpty ? nil : $0 }
      (parseError.id, parseError.session) = (id, session)
      method = try root.field("method")
      parameters = try root.field("params")
    } catch {
      let envelope = CommandEnvelope()
      bytes.withUnsafeBytes { envelope.scan($0) }
      (parseError.id, parseError.session) = (envelope.id, envelope.session)
      parseError.reason += ": \(error)"
      throw parseError
    }
    guard root.isObject else { throw parseError }
    guard let method else { return nil }
    guard let name = method.string else { throw parseError }
    self.method = name
    self.bytes = bytes
  }

  /// Returns the error reply that rejects this command. -32000 is JSON-RPC's "server error".
  func refused(_ reason: String) -> CommandError {
    CommandError(
      id: id, session: session, code: -32000, reason: "\(method.prefix(128)): \(reason)")
  }

  /// Returns the reply for success, with these fields as its result.
  func reply(_ result: [String: String] = [:]) -> String {
    var writer = JSONWriter()
    writer.object { writer in
      if let id { writer.field("id", id) }
      writer.object("result") { writer in
        for (name, value) in result { writer.field(name, value) }
      }
      if let session { writer.field("sessionId", session) }
    }
    return writer.string
  }

  /// Returns the command with a parameter set.
  ///
  /// - Parameter value: Encoded JSON.
  func setting(_ name: String, to value: [UInt8]) throws(JSONError) -> [UInt8] {
    if let old = try parameters?.field(name) {
      return Self.splice(bytes, old.rawBytes.startIndex..<old.rawBytes.endIndex, value)
    }
    var member = JSONWriter()
    member.object { writer in
      writer.key(name)
      writer.raw(value)
    }
    let pair = member.bytes.dropFirst().dropLast()
    if let parameters, parameters.isObject {
      let start = parameters.rawBytes.startIndex + 1
      let rest: [UInt8] = parameters.members.isEmpty ? [] : [UInt8(ascii: ",")]
      return Self.splice(bytes, start..<start, pair + rest)
    }
    if let parameters {
      return Self.splice(
        bytes, parameters.rawBytes.startIndex..<parameters.rawBytes.endIndex, member.bytes)
    }
    let whole = Array("\"params\":{".utf8) + pair + Array("},".utf8)
    let start = root.rawBytes.startIndex + 1
    return Self.splice(bytes, start..<start, whole)
  }

  func setting(_ name: String, to text: String) throws(JSONError) -> [UInt8] {
    var writer = JSONWriter()
    writer.string(text)
    return try setting(name, to: writer.bytes)
  }

  /// Returns a message with its `id` replaced.
  static func renumbering(
    _ message: [UInt8], to id: Int, _ limits: JSONDocument.Limits = Command.limits
  ) throws(JSONError) -> [UInt8] {
    guard let old = try JSONDocument(parsing: message, limits: limits).root.field("id") else {
      return message
    }
    return splice(
      message, old.rawBytes.startIndex..<old.rawBytes.endIndex, Array("\(id)".utf8))
  }

  private static func splice(
    _ bytes: [UInt8], _ range: Range<Int>, _ replacement: some Collection<UInt8>
  ) -> [UInt8] {
    var bytes = bytes
    bytes.replaceSubrange(range, with: replacement)
    return bytes
  }
}

/// What the server does with a client's command.
enum CommandDecision {
  case forward
  /// Forward this message instead.
  case rewrite([UInt8])
  case reject(CommandError)
  /// A command inside `Target.sendMessageToTarget` is refused. This message, with a placeholder
  /// for that command, goes to the browser, and the placeholder's reply is replaced by the error.
  case rejectInTarget([UInt8])
  /// The server creates the browser context itself, so that it survives a client's reconnect.
  case createContext(Command)
  /// End the client's use of the browser with this reply. Nothing is sent to the browser.
  case endSession(reply: String)
}
