package import LLMProtocols
import NIOCore
import WebSocket

/// Adds up the token usage reported in a WebSocket session of OpenAI's Realtime API. It buffers at
/// most one message, of bounded size.
package struct RealtimeMeter {
  /// Events with usage contain only text; larger messages are audio.
  static let maximumMessageBytes = 1 << 20

  /// The total of the completed responses, or `nil` if there were none.
  private(set) var usage: TokenUsage?
  /// The estimated output of the response in progress.
  private var unfinishedTokens = 0
  /// The number of `response.done` events that were too large to parse.
  package private(set) var skippedEvents = 0
  private var messages = MessageAssembler(maximumBytes: maximumMessageBytes)
  private var isBinary = false

  /// Processes the next piece of a frame from the provider.
  mutating func observe(_ piece: WebSocketFrameScanner.Chunk) {
    if case .head(let head, _) = piece, [.text, .binary].contains(head.opcode) {
      isBinary = head.opcode == .binary
    }
    guard let text = messages.add(piece), !isBinary else { return }
    if text.count == Self.maximumMessageBytes {
      if text.prefix(256).firstRange(of: "\"response.done\"".utf8) != nil { skippedEvents += 1 }
    } else if let (tokens, endsResponse) = RealtimeEvent.usage(in: text) {
      usage = (usage ?? TokenUsage()) + tokens
      // A session has one response at a time.
      if endsResponse { unfinishedTokens = 0 }
    } else {
      unfinishedTokens += RealtimeEvent.generatedTokens(in: text)
    }
  }

  /// The session's total, with an estimate for an unfinished response; `nil` if nothing was counted.
  package var reading: UsageMeter.Reading? {
    guard unfinishedTokens > 0 else { return usage.map { .init(usage: $0, isEstimate: false) } }
    let total = (usage ?? TokenUsage()) + TokenUsage(output: unfinishedTokens)
    return .init(usage: total, isEstimate: true)
  }
}
