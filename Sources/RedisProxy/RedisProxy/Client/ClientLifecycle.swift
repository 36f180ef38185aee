/// A state machine that decides when a client connection stops reading and when it closes.
struct ClientLifecycle {
  /// Why no more commands will arrive. Commands that were already received still run.
  enum EndOfInput { case proxyShutdown, halfClosed }

  enum Action { case wait, close }

  /// The state only moves forward through these cases.
  private enum State: Comparable {
    case open
    /// The proxy is shutting down.
    case draining
    /// The client has closed its sending side.
    case halfClosed
    /// Buffered commands were dropped. Replies to commands in flight are still delivered.
    case discarding
    /// Nothing more is written to the client.
    case closing
    case closed
  }

  private var state = State.open
  /// Whether all buffered commands have been handled, so that only more input allows progress.
  var needsInput = true

  /// Whether commands are still routed and replies delivered.
  var isActive: Bool { state < .closing }
  var isClosed: Bool { state == .closed }
  /// Whether the client will send no further commands.
  var isEnding: Bool { state != .open }
  var acceptsInput: Bool { state < .discarding }

  /// - Parameter isStreaming: Whether a large command is partly forwarded. The server replies only
  ///   after the rest of it, so reading continues even during a shutdown.
  func shouldRead(isStreaming: Bool) -> Bool { state == .open || (acceptsInput && isStreaming) }

  mutating func endInput(_ reason: EndOfInput) {
    state = max(state, reason == .halfClosed ? .halfClosed : .draining)
  }

  mutating func discardInput() {
    state = max(state, .discarding)
    needsInput = true
  }

  mutating func beginClosing() { state = max(state, .closing) }

  mutating func channelClosed() { state = .closed }

  /// Returns `.close` once the input has ended and no further reply can arrive.
  func nextAction(outstandingReplies: Int, isStreaming: Bool) -> Action {
    guard isEnding, needsInput else { return .wait }
    if state == .draining, isStreaming { return .wait }
    // A partly forwarded command can never be completed after a half-close, so it gets no reply.
    let abandoned = state == .halfClosed && isStreaming ? 1 : 0
    return outstandingReplies <= abandoned ? .close : .wait
  }
}
