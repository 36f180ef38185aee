/// Turns the content of output items, which may overlap, into parts that do not.
///
/// Text and reasoning end as soon as another item has content, because llama-server closes all items
/// only at the end. A tool call cannot be split, so later content waits until the call is closed.
struct ResponsesPartQueue: Sendable {
  private struct Part {
    let item: Int
    /// Nil for a call whose name and ID are not known yet.
    var kind: PartKind?
    let isCall: Bool
    var text = RawText()
    var signature: ReasoningSignature?
    var hasStarted = false
    var isClosed = false
  }

  private static let maximumParts = 4096
  private static let maximumBytes = 8 << 20

  private var parts: [Part] = []
  private var waitingBytes = 0

  /// Reserves the position of a call.
  mutating func addCall(item: Int) { parts.append(Part(item: item, isCall: true)) }

  /// Allows a call to start. Only the first name and ID count.
  mutating func identifyCall(item: Int, id: String, name: String) {
    guard let index = parts.lastIndex(where: { $0.item == item }), parts[index].kind == nil
    else { return }
    parts[index].kind = .toolCall(id: ToolCallID(id), name: name)
    waitingBytes += id.utf8.count + name.utf8.count
  }

  /// Adds to a call's arguments, unless the call is closed.
  mutating func appendArguments(_ text: RawText, item: Int) {
    guard let index = parts.lastIndex(where: { $0.item == item }), !parts[index].isClosed
    else { return }
    parts[index].text.append(text)
    waitingBytes += text.bytes.count
  }

  /// Adds text, a refusal or reasoning.
  mutating func append(_ content: ModelResponse.Part, item: Int) {
    if parts.last?.item != item || parts.last?.kind != content.kind {
      parts.append(Part(item: item, kind: content.kind, isCall: false))
    }
    parts[parts.count - 1].text.append(content.text)
    if let signature = content.signature { parts[parts.count - 1].signature = signature }
    waitingBytes += content.text.bytes.count + (content.signature?.value.utf8.count ?? 0)
  }

  mutating func close(item: Int) {
    for index in parts.indices where parts[index].item == item { parts[index].isClosed = true }
  }

  /// Emits everything that does not have to wait.
  mutating func drain(into events: inout [ModelEvent]) throws(StreamDecodingError) {
    while let part = parts.first {
      guard let kind = part.kind else {
        if part.isClosed { throw .malformed }
        break
      }
      if !part.hasStarted { events.append(.partStart(kind)) }
      if !part.text.isEmpty { events.append(.delta(part.text)) }
      parts[0].hasStarted = true
      parts[0].text = RawText()
      waitingBytes -= part.text.bytes.count
      guard part.isClosed || (!part.isCall && parts.count > 1) else { break }
      events.append(.partEnd(part.signature))
      parts.removeFirst()
    }
    if parts.isEmpty { waitingBytes = 0 }
    guard parts.count <= Self.maximumParts, waitingBytes <= Self.maximumBytes else {
      throw .overflow("too much output behind an unfinished tool call")
    }
  }
}
