import JSON

/// Measures the token usage of a streamed model response from its events.
///
/// Providers report usage near the end. If that report is missing, the usage is estimated from the
/// text generated so far.
package struct UsageMeter: Sendable {
  /// A reported or estimated usage.
  package struct Reading: Sendable, Hashable {
    package let usage: TokenUsage
    package let isEstimate: Bool

    package init(usage: TokenUsage, isEstimate: Bool) {
      self.usage = usage
      self.isEstimate = isEstimate
    }
  }

  /// The latest report. Providers that report in every chunk send running totals.
  package private(set) var reported: TokenUsage?
  /// Whether the report may predate some of the output.
  private var isReportPartial = false
  private var messagesUsage = MessagesUsage()
  private var deltas = 0
  private var generatedBytes = 0

  package init() {}

  package mutating func observe(_ chunk: ChatCompletionChunk) {
    if let usage = chunk.usage { reported = usage }
    for choice in chunk.choices {
      guard let delta = choice.delta else { continue }
      observe(delta: delta)
    }
  }

  package mutating func observe(_ event: ResponsesEvent) {
    if let usage = event.usage { reported = usage }
    if let text = event.delta { count(text.rawContents.count) }
  }

  package mutating func observe(_ event: MessagesEvent) {
    if let usage = messagesUsage.add(event) {
      (reported, isReportPartial) = (usage, event.type == "message_start")
    }
    if let text = event.delta { count(text.rawContents.count) }
  }

  mutating func observe(_ event: ModelEvent) {
    switch event {
    case .usage(let usage): (reported, isReportPartial) = (usage, true)
    case .delta(let text): count(text.bytes.count)
    case .stop: isReportPartial = false
    case .partStart, .partEnd: break
    }
  }

  private mutating func observe(delta: JSONNode) {
    for name in ["content", "refusal", "reasoning_content", "reasoning"] {
      if let text = delta.member(name) { count(text.rawContents.count) }
    }
    for call in delta.member("tool_calls")?.elements ?? [] {
      guard let function = call.member("function") else { continue }
      count(function.member("name")?.rawContents.count ?? 0)
      count(function.member("arguments")?.rawContents.count ?? 0)
    }
  }

  private mutating func count(_ bytes: Int) {
    guard bytes > 0 else { return }
    deltas += 1
    generatedBytes += bytes
  }

  /// Returns the usage so far. `promptTokens` is the estimate to use if none was reported.
  package func reading(promptTokens: Int) -> Reading {
    if let reported, !isReportPartial { return Reading(usage: reported, isEstimate: false) }
    // Most providers send one token per chunk, but some send several.
    let output = max(deltas, TokenEstimate.tokens(utf8Bytes: generatedBytes))
    let known = reported ?? TokenUsage(input: promptTokens)
    return Reading(
      usage: known + TokenUsage(output: max(0, output - known.output)), isEstimate: true)
  }
}
