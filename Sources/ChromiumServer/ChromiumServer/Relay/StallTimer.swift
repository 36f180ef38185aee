import NIOCore
import WebSocket

/// Counts the time for which a client of a shared browser keeps others waiting: a page that one of
/// them opens stands still until the connections of all have let it go.
///
/// Used on the event loop of the connection.
struct StallTimer {
  /// More than a client needs that is only slow; less than others wait for a page.
  private static let limit = TimeAmount.seconds(5)

  private var timer: Scheduled<Void>?

  /// Begins to count, unless it counts already.
  mutating func begin(on channel: RelayChannel?, _ overdue: @escaping () -> Void) {
    if timer == nil { timer = channel?.after(Self.limit, overdue) }
  }

  mutating func end() {
    timer?.cancel()
    timer = nil
  }
}
