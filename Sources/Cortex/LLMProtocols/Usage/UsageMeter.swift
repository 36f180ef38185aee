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

    /// Whether there is any output, or a final report. Otherwise the provider has served nothing.
    package var isServed: Bool { !isEstimate || usage.output > 0 }
  }

  /// The number and total size of pieces of generated text.
  struct GeneratedText {
    var pieces = 0
    var bytes = 0

    mutating func add(byteCount: Int) {
      if byteCount > 0 { pieces += 1 }
      bytes += byteCount
    }
  }

  /// The latest report. Providers that report in every chunk send running totals.
  package private(set) var reported: TokenUsage?
  /// Whether the report may predate some of the output.
  private var isReportPartial = false
  private var messagesUsage = MessagesUsage()
  private var generated = GeneratedText()
  /// The tier in the first events, for a stream that ends before its usage.
  private var serviceTier: String?
  /// The searches and further model calls that the events show, for such a stream too.
  private var webSearches = 0
  private var furtherCalls: [TokenUsage.Part] = []
  /// The model that has taken over in a fallback.
  private var answeringModel: String?

  package init() {}

  package mutating func observe(_ chunk: ChatCompletionChunk) {
    serviceTier = serviceTier ?? PriceVariant(chunk.root).serviceTier
    for choice in chunk.choices { choice.forEachText { count(bytes: $0.textLength) } }
    if let usage = chunk.usage { report(usage) }
  }

  mutating func observe(_ text: GeneratedText) {
    generated.pieces += text.pieces
    generated.bytes += text.bytes
    if text.bytes > 0 { isReportPartial = true }
  }

  package mutating func observe(_ event: ResponsesEvent) {
    if let usage = event.usage { report(usage) }
    if event.type == "response.created" {
      serviceTier = event.response.flatMap { PriceVariant($0).serviceTier }
    }
    // Hidden reasoning has no deltas.
    if event.type == "response.output_item.done", generated.pieces == 0 { count(bytes: 1) }
    if event.type == "response.web_search_call.completed" { webSearches += 1 }
    if let text = event.delta { count(bytes: text.textLength) }
  }

  package mutating func observe(_ event: MessagesEvent) {
    if let usage = messagesUsage.add(event) { report(usage) }
    if let text = event.delta { count(bytes: text.textLength) }
    if event.type == "content_block_stop", generated.pieces == 0 { count(bytes: 1) }
    guard event.type == "content_block_start", let block = event.root.member("content_block")
    else { return }
    switch block.member("type")?.string {
    case "web_search_tool_result": webSearches += 1
    case let type? where ["advisor_tool_result", "fallback", "compaction"].contains(type):
      guard furtherCalls.count < TokenUsage.maximumParts else { return }
      answeringModel = block.member("to")?.member("model")?.string ?? answeringModel
      let output = TokenEstimate.tokens(utf8Bytes: block.plainLength)
      furtherCalls.append(
        TokenUsage.Part(
          model: type == "advisor_tool_result" ? "" : nil,
          usage: TokenUsage(input: reported?.input ?? 0, output: output)))
    default: break
    }
  }

  mutating func observe(_ event: ModelEvent) {
    switch event {
    case .usage(let usage): report(usage)
    case .delta(let text): count(bytes: text.bytes.span.plainLength)
    case .stop: isReportPartial = false
    case .partEnd(.some) where generated.pieces == 0: count(bytes: 1)
    case .partStart, .partEnd: break
    }
  }

  private mutating func report(_ usage: TokenUsage) {
    reported = usage
    isReportPartial = usage.isPreliminary
  }

  private mutating func count(bytes: Int) {
    generated.add(byteCount: bytes)
    if bytes > 0 { isReportPartial = true }
  }

  /// Returns the usage so far. `promptTokens` is the estimate to use if none was reported.
  package func reading(promptTokens: Int) -> Reading {
    var usage = reported ?? TokenUsage(input: promptTokens)
    usage.variant.serviceTier = usage.variant.serviceTier ?? serviceTier
    if reported != nil, !isReportPartial { return Reading(usage: usage, isEstimate: false) }
    // Most providers send one token per chunk, but some send several.
    let output = max(generated.pieces, TokenEstimate.tokens(utf8Bytes: generated.bytes))
    // A preliminary report counts a token or two that may never come.
    usage.output = usage.isPreliminary ? output : max(output, usage.output)
    usage.total = usage.input + usage.output
    usage.parts = []
    usage.webSearches = max(usage.webSearches, webSearches)
    if !furtherCalls.isEmpty {
      usage.replace(with: furtherCalls + [TokenUsage.Part(model: answeringModel, usage: usage)])
    }
    return Reading(usage: usage, isEstimate: true)
  }
}
