import JSON
import LLMProtocols

/// Merges the streams of all model calls (rounds) of an agent response into one chat completions
/// stream for the client, with one ID, role and finish reason.
struct ResponseWriter: Sendable {
  /// What is done to the model's text. All but the first send only text, with which a front end loads nothing.
  enum Treatment { case unchanged, markdown, json }

  /// Members that hold signatures. Clients merge deltas, so those of several rounds would corrupt
  /// each other. Only the last round's are sent, and only with unchanged text, because they cannot be filtered.
  private static let signatureKeys = ["reasoning_details", "extra_content", "thinking_blocks"]
  private static let withheldKeys = signatureKeys + ["role", "tool_calls", "function_call"]

  /// The members that a front end renders as Markdown.
  private static let textKeys = ["reasoning_content", "reasoning", "content", "refusal"]

  /// Whether the client has received anything of the current round.
  private(set) var hasRoundOutput = false
  /// The content that the client has received.
  private var text = ""
  private let encoder: ChunkEncoder
  let treatment: Treatment
  /// The filter of the content, and its state before the current round.
  private var filter: (current: EmbedFilter, saved: EmbedFilter)
  /// The unfinished last line of each other member.
  private var unfinishedLines: [String: String] = [:]
  private var hasRole = false
  /// Whether the next text needs a paragraph break after the text of an earlier round.
  private var needsBreak = false
  /// Whether the first text needs one too, so that it completes no markup of an earlier response.
  private let followsText: Bool

  /// - Parameter earlier: The text to which the client will append the response.
  init(_ encoder: ChunkEncoder, treatment: Treatment, after earlier: String) {
    followsText = treatment == .markdown && !earlier.isEmpty
    self.encoder = encoder
    self.treatment = treatment
    let start = EmbedFilter(after: followsText ? earlier : "")
    filter = (start, start)
  }

  /// Returns the client's chunk for a model chunk, without tool calls or the finish reason. Returns
  /// nil if nothing remains.
  mutating func forward(_ chunk: ChatCompletionChunk) -> [UInt8]? {
    guard let choice = chunk.choices.first(where: { $0.index == 0 }), let delta = choice.delta
    else { return nil }
    var texts: [(key: String, text: String)] = []
    var others: [(key: String, value: JSONNode)] = []
    var endsReasoning = false
    for (key, value) in delta.members where !Self.withheldKeys.contains(key) && !value.isNull {
      if treatment == .unchanged, key != "content" || !value.isString {
        if !(value.isString && value.rawBytes.count == 2) { others.append((key, value)) }
      } else if Self.textKeys.contains(key) {
        // Mistral sends a list of parts.
        let text = value.string ?? value.elements.compactMap { $0.member("text")?.string }.joined()
        if key == "content", !text.isEmpty { endsReasoning = true }
        texts.append((key, filtered(text, of: key)))
      }
    }
    if endsReasoning { texts += finishReasoning() }
    let data = self.chunk(texts, others, logprobs: choice.node.nonNullMember("logprobs"))
    hasRoundOutput = hasRoundOutput || data != nil
    return data
  }

  /// Returns the chunk with the text that filters have kept, if any. Call it after each model call.
  mutating func flush() -> [UInt8]? {
    let content = filter.current.finish()
    filter.saved = filter.current
    return chunk(finishReasoning() + [("content", content)])
  }

  /// Returns what can be sent of a member's text, and keeps the rest.
  private mutating func filtered(_ text: String, of key: String) -> String {
    switch (treatment, key) {
    case (.unchanged, _): return text
    case (.markdown, "content"): return filter.current.add(text)
    case (.json, "content"): return EmbedFilter.escaping(json: text)
    default:
      guard let end = text.utf8.lastIndex(of: UInt8(ascii: "\n")) else {
        unfinishedLines[key, default: ""] += text
        return ""
      }
      let start = unfinishedLines.updateValue(
        String(Substring(text.utf8[end...].dropFirst())), forKey: key)
      return ProseFilter.withoutBlocks((start ?? "") + Substring(text.utf8[...end]))
    }
  }

  /// Ends the unfinished lines of all members but the content, so that no later text continues them.
  private mutating func finishReasoning() -> [(key: String, text: String)] {
    exchange(&unfinishedLines, with: [:]).filter { !$0.value.isEmpty }
      .map { ($0.key, ProseFilter.withoutBlocks($0.value) + "\n") }
  }

  /// Starts a model call, and discards what filters have kept of one that failed.
  mutating func nextRound() {
    needsBreak = followsText || !text.isEmpty
    hasRoundOutput = false
    filter.current = filter.saved
    unfinishedLines = [:]
  }

  /// Returns a chunk with a paragraph of the agent's own, which may quote the model or a page.
  mutating func paragraph(_ paragraph: String, isReasoning: Bool) -> [UInt8]? {
    if isReasoning {
      return chunk([("reasoning_content", "\n\n\(ProseFilter.withoutBlocks(paragraph))\n\n")])
    }
    needsBreak = followsText || !text.isEmpty
    let safe = filter.current.add(paragraph) + filter.current.finish()
    filter.saved = filter.current
    return chunk([("content", safe)])
  }

  /// Returns a chunk that cites URLs for the whole text, in the form of OpenAI's web search.
  mutating func citations(of urls: [String]) -> [UInt8] {
    encoder.delta { output in
      addRole(to: &output)
      output.array("annotations") { list in
        for url in urls {
          let citation: JSONValue = [
            "url": .string(url), "title": .string(url), "start_index": 0,
            "end_index": .number(String(text.unicodeScalars.count)),
          ]
          let annotation: JSONValue = ["type": "url_citation", "url_citation": citation]
          annotation.write(to: &list)
        }
      }
    }
  }

  private mutating func chunk(
    _ texts: [(key: String, text: String)], _ others: [(key: String, value: JSONNode)] = [],
    logprobs: JSONNode? = nil
  ) -> [UInt8]? {
    let texts = Dictionary(texts, uniquingKeysWith: +).filter { !$0.value.isEmpty }
    guard !texts.isEmpty || !others.isEmpty else { return nil }
    return encoder.delta(logprobs: logprobs?.rawBytes) { output in
      addRole(to: &output)
      for (key, value) in others {
        output.key(key)
        output.raw(value.rawBytes)
      }
      for (key, part) in texts.sorted(by: <) {
        let part = key == "content" && needsBreak ? "\n\n\(part)" : part
        output.field(key, part)
        guard key == "content" else { continue }
        text += part
        needsBreak = false
      }
    }
  }

  /// Returns one chunk with the complete calls of the client's tools, and their extension fields.
  mutating func calls(in message: AgentMessage, named names: Set<String>) throws -> [UInt8] {
    let calls = (try JSONValue(parsing: message.bytes)["tool_calls"]?.array ?? [])
      .filter { names.contains($0["function"]?["name"]?.string ?? "") }
    return encoder.delta { output in
      addRole(to: &output)
      output.array("tool_calls") { list in
        for (index, call) in calls.enumerated() {
          var call = call
          call["index"] = .number(String(index))
          for key in Self.signatureKeys where treatment != .unchanged { call[key] = nil }
          call.write(to: &list)
        }
      }
    }
  }

  /// Returns the last chunks. `response` is that of the last round.
  mutating func end(
    _ reason: String, signaturesOf response: AccumulatedChoice, usage: TokenUsage
  ) throws -> [[UInt8]] {
    let message = treatment == .unchanged ? try response.messageValue() : nil
    let last = encoder.delta(finishReason: reason) { output in
      addRole(to: &output)
      for key in Self.signatureKeys {
        guard let value = message?[key], value != .null else { continue }
        output.field(key, json: value)
      }
    }
    return [last] + (encoder.includesUsage ? [encoder.usage(usage)] : []) + [ChunkEncoder.done]
  }

  private mutating func addRole(to output: inout JSONWriter) {
    if !hasRole { output.field("role", "assistant") }
    hasRole = true
  }
}
