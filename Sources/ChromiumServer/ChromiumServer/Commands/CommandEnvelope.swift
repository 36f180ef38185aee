import JSON

/// Extracts the routing fields of a DevTools command (`id`, `sessionId`, `method`) in constant
/// memory, so that a command that is too large or too malformed to parse still gets an error reply.
///
/// The fields may appear in any order. The command inside `Target.sendMessageToTarget` is scanned
/// too. The scanner does not validate JSON, so its result must never be used to allow a command.
final class CommandEnvelope {
  private enum Escape {
    case absent
    case started
    case unicode(digits: Int, value: UInt32)
  }

  private static let maximumTokenBytes = 256

  private(set) var id: Int?
  private(set) var session: String?
  private var method: String?
  /// `params.sessionId` and `params.targetId`.
  private var recipient: [String: String] = [:]
  /// The command in `params.message`.
  private var inner: CommandEnvelope?

  private let nesting: Int
  private var depth = 0
  private var outerKey = ""
  private var innerKey = ""
  private var isKey = false
  private var isInString = false
  private var isInMessage = false
  private var escape = Escape.absent
  private var token: [UInt8] = []

  /// - Parameter nesting: The number of commands that enclose this one.
  init(nesting: Int = 0) { self.nesting = nesting }

  /// The command as JSON, reduced to its routing fields.
  var routingJSON: String {
    var writer = JSONWriter()
    writer.object { writer in
      if let id { writer.field("id", id) }
      if let session { writer.field("sessionId", session) }
      writer.field("method", method ?? "")
      writer.object("params") { writer in
        for (name, value) in recipient { writer.field(name, value) }
        if let inner { writer.field("message", inner.routingJSON) }
      }
    }
    return writer.string
  }

  func scan(_ bytes: UnsafeRawBufferPointer) {
    guard let start = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self) else { return }
    let (count, quote, backslash) = (bytes.count, UInt8(ascii: "\""), UInt8(ascii: "\\"))
    var index = 0
    while index < count {
      if ignoresPlainText {
        while index < count, start[index] != quote, start[index] != backslash { index += 1 }
        if index == count { return }
      }
      scan(start[index])
      index += 1
    }
  }

  /// Whether only a quote or a backslash can change the state.
  private var ignoresPlainText: Bool {
    guard isInString, case .absent = escape else { return false }
    return isInMessage ? inner?.ignoresPlainText == true : token.count == Self.maximumTokenBytes
  }

  private func scan(_ byte: UInt8) {
    if isInString { return scanString(byte) }
    switch byte {
    case UInt8(ascii: "\""): beginString()
    case UInt8(ascii: "{"), UInt8(ascii: "["):
      depth += 1
      isKey = true
    case UInt8(ascii: "}"), UInt8(ascii: "]"):
      endValue()
      depth -= 1
    case UInt8(ascii: ","): endValue()
    case UInt8(ascii: ":"): isKey = false
    case ...UInt8(ascii: " "): break
    default: append(byte)
    }
  }

  private func endValue() {
    if depth == 1, !isKey, outerKey == "id" { id = Int(String(decoding: token, as: UTF8.self)) }
    token.removeAll(keepingCapacity: true)
    isKey = true
  }

  private var isParameterValue: Bool { depth == 2 && !isKey && outerKey == "params" }

  private func beginString() {
    isInString = true
    isInMessage = isParameterValue && innerKey == "message" && nesting < CommandRules.maximumDepth
    if isInMessage { inner = CommandEnvelope(nesting: nesting + 1) }
  }

  private func scanString(_ byte: UInt8) {
    switch escape {
    case .absent where byte == UInt8(ascii: "\\"): escape = .started
    case .absent where byte == UInt8(ascii: "\""): endString()
    case .absent: append(byte)
    case .started where byte == UInt8(ascii: "u"): escape = .unicode(digits: 0, value: 0)
    case .started:
      escape = .absent
      // The escapes with letters stand for control characters, which count as white space.
      append("bfnrt".utf8.contains(byte) ? UInt8(ascii: " ") : byte)
    case .unicode(let digits, let partial):
      let value = partial << 4 | UInt32(Character(Unicode.Scalar(byte)).hexDigitValue ?? 0)
      escape = digits < 3 ? .unicode(digits: digits + 1, value: value) : .absent
      // Routing fields are ASCII.
      if digits == 3 { append(value < 0x80 ? UInt8(value) : UInt8(ascii: "?")) }
    }
  }

  private func append(_ byte: UInt8) {
    if isInMessage {
      inner?.scan(byte)
    } else if token.count < Self.maximumTokenBytes {
      token.append(byte)
    }
  }

  private func endString() {
    let text = String(decoding: token, as: UTF8.self)
    token.removeAll(keepingCapacity: true)
    isInString = false
    isInMessage = false
    if isKey {
      if depth == 1 { outerKey = text }
      if depth == 2 { innerKey = text }
    } else if depth == 1 {
      if outerKey == "method" { method = text }
      if outerKey == "sessionId" { session = text }
    } else if isParameterValue, innerKey == "sessionId" || innerKey == "targetId" {
      recipient[innerKey] = text
    }
  }
}
