package import JSON

/// Collects a model's answer for a ``Transcript``, from a response of any of the model APIs or from its events.
package struct AnswerTranscript: Sendable {
  private typealias Part = TranscriptMessage.Part

  private struct Choice: Sendable {
    var parts: [TranscriptMessage.Part] = []
    /// The position in `parts` of each index of a tool call, in a stream of Chat Completions.
    var calls: [Int: Int] = [:]
  }

  /// Further events are ignored. It exceeds the transcript's limit, so that long reasoning leaves room for the answer.
  private static let maximumBytes = 8 * Transcript.maximumBytes
  /// What a part counts towards that limit besides its text.
  private static let partBytes = 512

  private var choices: [Int: Choice] = [:]
  private var size = 0
  private var isTruncated = false

  package init() {}

  /// - Parameter finishReasons: The provider's, by choice. A choice without one has broken off.
  package func transcript(finishReasons: [Int: String]) -> Transcript {
    let messages = choices.sorted { $0.key < $1.key }.map { index, choice in
      TranscriptMessage(
        role: "assistant", parts: choice.parts,
        finishReason: finishReasons[index].map(Self.conventionalName) ?? "error")
    }
    return Transcript(messages, isTruncated: isTruncated)
  }

  /// Reads a whole response, or one event of its stream.
  package mutating func add(_ root: JSONNode) {
    // The last event of Responses repeats the whole output.
    if let output = (root.member("response") ?? root).member("output"), output.elementCount > 0 {
      self = AnswerTranscript()
      for item in output.elements { begin(TranscriptMessage(item).parts) }
      return
    }
    for choice in root.member("choices")?.elements ?? [] { addChoice(choice) }
    switch root.member("type")?.string ?? "" {
    case "message": begin(Part.parts(of: SpelledFields(root)["content"]))
    case "content_block_start":
      guard let block = root.member("content_block"), var part = Part.parts(ofBlock: block).first
      else { return }
      if case .toolCall = part.kind, part.text == RawText("{}") { part.text = RawText() }
      begin([part])
    case "content_block_delta":
      let delta = root.member("delta")
      extendLast(with: ["text", "thinking", "partial_json"].compactMap { delta?.member($0) }.first)
    case "response.output_item.added":
      guard let item = root.member("item"), item.member("role") == nil else { return }
      begin(Part.parts(ofBlock: item))
    case "response.output_text.delta", "response.refusal.delta":
      if let delta = root.member("delta") { extend(Part(kind: .text, text: RawText(delta))) }
    case "response.function_call_arguments.delta", "response.custom_tool_call_input.delta",
      "response.reasoning_text.delta", "response.reasoning_summary_text.delta":
      extendLast(with: root.member("delta"))
    default: break
    }
  }

  /// Reads a choice of Chat Completions or of a text completion.
  private mutating func addChoice(_ choice: JSONNode) {
    let index = choice.member("index")?.integer ?? 0
    for part in Part.parts(of: SpelledFields(choice)["text"]) { extend(part, in: index) }
    guard let node = choice.nonNullMember("delta") ?? choice.member("message") else { return }
    let message = SpelledFields(node)
    for part in Part.prose(of: message) { extend(part, in: index) }
    for call in Part.chatCalls(of: message) {
      guard let part = Part(chatCall: call), case .toolCall(let id, _) = part.kind, count(part.text)
      else { continue }
      let number = call.member("index")?.integer ?? 0
      // Some servers give all calls one index, and some repeat the ID in each fragment.
      if let position = choices[index]?.calls[number],
        case .toolCall(let known, _)? = choices[index]?.parts[position].kind,
        id == nil || id == known
      {
        choices[index]?.parts[position].text.append(part.text)
      } else {
        let position = choices[index]?.parts.count ?? 0
        append(part, to: index)
        choices[index]?.calls[number] = position
      }
    }
  }

  private mutating func begin(_ parts: [Part]) {
    for part in parts {
      guard count(part.text) else { return }
      append(part, to: 0)
    }
  }

  /// Continues the last part if it is of the same kind, and begins one otherwise.
  private mutating func extend(_ part: Part, in index: Int = 0) {
    guard count(part.text) else { return }
    if let last = choices[index]?.parts.indices.last, choices[index]?.parts[last].kind == part.kind
    {
      choices[index]?.parts[last].text.append(part.text)
    } else {
      append(part, to: index)
    }
  }

  private mutating func extendLast(with fragment: JSONNode?) {
    guard let fragment, let last = choices[0]?.parts.indices.last else { return }
    let text = RawText(fragment)
    if count(text) { choices[0]?.parts[last].text.append(text) }
  }

  private mutating func append(_ part: Part, to index: Int) {
    size += Self.partBytes
    choices[index, default: Choice()].parts.append(part)
  }

  /// Counts a text, unless the limit is reached.
  private mutating func count(_ text: RawText) -> Bool {
    if size >= Self.maximumBytes { isTruncated = true } else { size += text.bytes.count }
    return !isTruncated
  }

  private static func conventionalName(_ reason: String) -> String {
    switch StopReason(chat: reason) {
    case .endTurn?, .stopSequence?: "stop"
    case .maximumTokens?: "length"
    case .toolUse?: "tool_call"
    case .refusal?: "content_filter"
    case nil: reason
    }
  }
}
