import NIOCore
import WebSocket

/// Limits how long a client of a shared browser may stop reading. Such a client can block others,
/// because a new page stays paused until every connection has released it.
///
/// Used on the connection's event loop.
struct StallTimer {
  /// Longer than a merely slow client needs, and shorter than other clients wait for a page.
  private static let limit = TimeAmount.seconds(5)

  private var timer: Scheduled<Void>?

  /// Starts the timer unless it is already running.
  mutating func begin(on channel: RelayChannel?, _ overdue: @escaping () -> Void) {
    if timer == nil { timer = channel?.schedule(in: Self.limit, overdue) }
  }

  mutating func end() {
    timer?.cancel()
    timer = nil
  }
}
