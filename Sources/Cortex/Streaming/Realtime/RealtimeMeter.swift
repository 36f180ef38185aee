import LLMProtocols
import NIOCore
import WebSocket

/// Adds up the token usage reported in a WebSocket session of OpenAI's Realtime API. It buffers at
/// most one message, of bounded size.
package struct RealtimeMeter {
  /// Events with usage contain only text; larger messages are audio.
  static let maximumMessageBytes = 1 << 20

  private enum Message {
    case none
    case text([UInt8])
    /// A binary or oversized message.
    case skipped
  }

  /// The session's total, or `nil` if nothing was counted.
  private(set) var usage: TokenUsage?
  /// The usage not yet charged to the user's budget. `takeUnsettledUsage()` resets it.
  private var unsettled: TokenUsage?
  /// The estimated output of the response in progress.
  private var unfinishedTokens = 0
  /// The number of `response.done` events that were too large to parse.
  package private(set) var skippedEvents = 0
  private var message = Message.none
  private var frame: WebSocketFrameHeader?

  /// Processes the next piece of a frame from the provider.
  mutating func observe(_ piece: WebSocketFrameScanner.Chunk) {
    switch piece {
    case .head(let head, _):
      frame = head
      switch head.opcode {
      case .text: message = .text([])
      case .binary: message = .skipped
      case .continuation, .close, .ping, .pong: break
      }
    case .payload(let bytes, _, let isLast):
      guard let frame, !frame.opcode.isControl else { return }
      add(bytes)
      if isLast, frame.isFinal { endMessage() }
    }
  }

  var hasUnsettledUsage: Bool { unsettled != nil }

  /// Returns the usage since the last call.
  mutating func takeUnsettledUsage() -> TokenUsage? { unsettled.take() }

  /// Ends the session and counts the estimate for an unfinished response.
  ///
  /// - Returns: Whether there was such a response.
  mutating func finish() -> Bool {
    guard unfinishedTokens > 0 else { return false }
    count(TokenUsage(output: unfinishedTokens))
    unfinishedTokens = 0
    return true
  }

  private mutating func count(_ tokens: TokenUsage) {
    usage = usage.map { $0 + tokens } ?? tokens
    unsettled = unsettled.map { $0 + tokens } ?? tokens
  }

  private mutating func add(_ bytes: ByteBuffer) {
    guard case .text(var text) = message else { return }
    message = .skipped
    guard text.count + bytes.readableBytes <= Self.maximumMessageBytes else {
      let start = text.isEmpty ? Array(bytes.readableBytesView.prefix(256)) : text.prefix(256) + []
      if start.firstRange(of: "\"response.done\"".utf8) != nil { skippedEvents += 1 }
      return
    }
    text += bytes.readableBytesView
    message = .text(text)
  }

  private mutating func endMessage() {
    if case .text(let text) = message {
      if let tokens = RealtimeEvent.usage(in: text) {
        count(tokens)
        // A session has one response at a time.
        unfinishedTokens = 0
      } else {
        unfinishedTokens += RealtimeEvent.generatedTokens(in: text)
      }
    }
    message = .none
  }
}
