import LLMProtocols
import NIOCore

/// How far a stream of events was read, to go on from there when its connection breaks.
struct EventCursor: Sendable {
  /// Attempts in a row that bring no event.
  private static let maximumAttempts = 5
  /// A server that lets its clients come again at once is not taken at its word.
  private static let minimumDelay = Duration.milliseconds(50)

  private(set) var lastEventID = ""
  private var delay = Duration.seconds(1)
  private var attempts = 0

  mutating func advance(past event: ServerSentEvent) {
    if !event.id.isEmpty { lastEventID = event.id }
    attempts = 0
  }

  mutating func wait(milliseconds: Int) {
    delay = max(Self.minimumDelay, .milliseconds(min(milliseconds, 86_400_000)))
  }

  /// Begins an attempt to go on.
  ///
  /// - Returns: how long to wait before it; nil if there is no use in it.
  mutating func nextAttempt() -> Duration? {
    guard attempts < Self.maximumAttempts, !lastEventID.isEmpty, lastEventID.utf8.count <= 4096,
      lastEventID.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
    else { return nil }
    attempts += 1
    return delay
  }
}
