import JSON

/// A command of the Chrome DevTools Protocol: an object with `id`, `method`, `params` and
/// `sessionId` (https://chromedevtools.github.io/devtools-protocol/).
struct Command {
  /// The depth limit is Chromium's. `--max-command-bytes` limits the size before parsing.
  private static var limits: JSONDocument.Limits { .init(bytes: .max, depth: 300, values: 1 << 23) }

  let id: Int?
  /// The DevTools `sessionId`, which selects the attached page that receives the command.
  let session: String?
  let method: String
  let parameters: JSONNode?
  private let bytes: [UInt8]
  private let root: JSONNode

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

  /// Returns the reply for success, with an empty result.
  func reply() -> String {
    var writer = JSONWriter()
    writer.object { writer in
      if let id { writer.field("id", id) }
      writer.object("result") { _ in }
      if let session { writer.field("sessionId", session) }
    }
    return writer.string
  }

  /// Returns the command with a parameter set to a string.
  func setting(_ name: String, to text: String) throws(JSONError) -> [UInt8] {
    if let old = try parameters?.field(name) {
      var value = JSONWriter()
      value.string(text)
      return replacing(old.rawBytes.startIndex..<old.rawBytes.endIndex, with: value.bytes)
    }
    var member = JSONWriter()
    member.object { writer in writer.field(name, text) }
    let pair = member.bytes.dropFirst().dropLast()
    if let parameters, parameters.isObject {
      let start = parameters.rawBytes.startIndex + 1
      let rest: [UInt8] = parameters.members.isEmpty ? [] : [UInt8(ascii: ",")]
      return replacing(start..<start, with: pair + rest)
    }
    if let parameters {
      return replacing(
        parameters.rawBytes.startIndex..<parameters.rawBytes.endIndex, with: member.bytes)
    }
    let whole = Array("\"params\":{".utf8) + pair + Array("},".utf8)
    let start = root.rawBytes.startIndex + 1
    return replacing(start..<start, with: whole)
  }

  private func replacing(_ range: Range<Int>, with replacement: some Collection<UInt8>) -> [UInt8] {
    var changed = bytes
    changed.replaceSubrange(range, with: replacement)
    return changed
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
  /// End the client's use of the browser with this reply. Nothing is sent to the browser.
  case endSession(reply: String)
}
