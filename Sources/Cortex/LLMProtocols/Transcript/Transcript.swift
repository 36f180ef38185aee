import Core
package import JSON

/// Messages as the JSON of OpenTelemetry's conventions for generative AI, within a limit on their size.
///
/// The newest messages are kept. A part can take half of the limit, and loses its middle beyond that.
/// See https://github.com/open-telemetry/semantic-conventions-genai/blob/main/model/gen-ai/gen-ai-input-messages.json.
package struct Transcript: Sendable {
  /// The limit on the messages of a request, and on those of a response.
  package static let maximumBytes = 64 << 10

  /// Whether text or whole messages are missing.
  package private(set) var isTruncated = false
  private let limit: Int
  private var room: Int
  /// The elements of the list, the last one first.
  private var elements: [JSONValue] = []

  /// Nil if there is nothing to record.
  package var json: String? { elements.isEmpty ? nil : JSONValue.array(elements.reversed()).text }

  private init(limit: Int) {
    self.limit = limit
    room = limit - 2
  }

  /// Reads the messages of a request of any of the model APIs, or the prompt of a text completion.
  ///
  /// - Parameter path: The request's path after `/v1/`. The fields of other APIs are not read, because they could
  ///   displace what the provider reads.
  package init(inputOf request: JSONNode, path: String) {
    self.init(limit: Self.maximumBytes)
    let fields = SpelledFields(request)
    let values: [JSONNode]
    switch path {
    case "completions": values = fields["prompt", "suffix"]
    case "responses":
      // The variables of a prompt that the provider has stored.
      let variables = fields["prompt"].flatMap { SpelledFields($0)["variables"] }
      values = variables.flatMap { $0.members.map(\.value) } + fields["input"]
    default: values = fields["messages"]
    }
    for node in values.flatMap(\.elementsOrSelf).reversed() {
      guard prepend(TranscriptMessage(node)) else { break }
    }
  }

  /// Reads the system prompt that Messages and Responses have outside their messages.
  package init(instructionsOf request: JSONNode, path: String) {
    self.init(limit: Self.maximumBytes / 2)
    let values = SpelledFields(request)[path == "responses" ? "instructions" : "system"]
    let parts = values.flatMap(\.elementsOrSelf).filter { !$0.isString("") }
      .flatMap { TranscriptMessage($0).parts }
    elements = encode(parts).reversed()
  }

  init(_ messages: [TranscriptMessage], isTruncated: Bool) {
    self.init(limit: Self.maximumBytes)
    self.isTruncated = isTruncated
    for message in messages.reversed() {
      guard prepend(message) else { break }
    }
  }

  /// Returns false if nothing of the message fits.
  private mutating func prepend(_ message: TranscriptMessage) -> Bool {
    var value = JSONValue.compact([
      "role": .string(message.role), "parts": .array([]),
      "finish_reason": message.finishReason.map(JSONValue.string),
    ])
    guard take(value) else { return false }
    let parts = encode(message.parts)
    guard message.parts.isEmpty || !parts.isEmpty else { return false }
    value["parts"] = .array(parts)
    elements.append(value)
    return true
  }

  /// Returns the last parts that fit.
  private mutating func encode(_ parts: [TranscriptMessage.Part]) -> [JSONValue] {
    var values: [JSONValue] = []
    for part in parts.reversed() {
      guard let value = encode(part) else { break }
      values.append(value)
    }
    return values.reversed()
  }

  private mutating func encode(_ part: TranscriptMessage.Part) -> JSONValue? {
    let text = Redaction.redacted(part.text.decoded)
    // Escapes and the other fields take room too.
    var size = min(limit / 2, room)
    repeat {
      if text.utf8.count > size { isTruncated = true }
      let value = Self.value(of: part.kind, text: Self.shortened(text, to: size))
      if take(value) { return value }
      size = min(size, text.utf8.count) * 3 / 4
    } while size > 32
    return nil
  }

  /// Counts a value and its comma, if they fit.
  private mutating func take(_ value: JSONValue) -> Bool {
    let size = value.encoded.count + 1
    guard size <= room else {
      isTruncated = true
      return false
    }
    room -= size
    return true
  }

  private static func value(of kind: TranscriptMessage.Part.Kind, text: String) -> JSONValue {
    switch kind {
    case .text: return ["type": "text", "content": .string(text)]
    case .reasoning: return ["type": "reasoning", "content": .string(text)]
    case .toolCall(let id, let name):
      // A stream has no fragment for a call without arguments.
      let json = Array((text.isEmpty ? "{}" : text).utf8)
      let arguments = try? JSONValue(parsing: json, limits: .init(depth: 32))
      return .compact([
        "type": .string("tool_call"), "id": id.map(JSONValue.string), "name": .string(name),
        "arguments": arguments ?? .string(text),
      ])
    case .toolResult(let id):
      return .compact([
        "type": .string("tool_call_response"), "id": id.map(JSONValue.string),
        "response": .string(text),
      ])
    case .omitted(let type): return ["type": "omitted", "original_type": .string(type)]
    }
  }

  private static func shortened(_ text: String, to size: Int) -> String {
    guard text.utf8.count > size else { return text }
    let end = text.utf8.suffix(max(0, size / 2)).drop { $0 & 0xc0 == 0x80 }
    return "\(text.prefix(bytes: size / 2))[…]\(String(decoding: end, as: UTF8.self))"
  }
}
