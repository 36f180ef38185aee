import Core
import NIOCore
import Synchronization

/// Decides whether a server is down: it has answered nothing for ``Timeouts/outage``, although it was
/// asked every second. Its first answer ends that.
///
/// One lost request or a stalled client is thus no outage, because the server answers the checks.
final class OutageDetector: Sendable {
  private static let checkInterval = Duration.seconds(1)

  /// When the first request since the last answer was sent, in nanoseconds of uptime; else zero.
  private let silenceStart = Atomic<UInt64>(0)
  private let down = Atomic(false)

  var isDown: Bool { down.load(ordering: .relaxed) }

  func expectAnswer() {
    _ = silenceStart.compareExchange(
      expected: 0, desired: NIODeadline.now().uptimeNanoseconds, ordering: .relaxed)
  }

  func recordAnswer() {
    silenceStart.store(0, ordering: .relaxed)
    down.store(false, ordering: .relaxed)
  }

  /// Sends a `check` every second while the server is silent, until the task is cancelled. The
  /// checks overlap, because one that hangs may stay lost after the server has returned.
  func run(check: @escaping @Sendable () async -> Void) async {
    await withDiscardingTaskGroup { group in
      while (try? await Task.sleep(for: Self.checkInterval)) != nil {
        let start = silenceStart.load(ordering: .relaxed)
        let silence = start == 0 ? .zero : Duration(NIODeadline.now() - .uptimeNanoseconds(start))
        down.store(silence >= Timeouts.outage, ordering: .relaxed)
        if silence >= Self.checkInterval { group.addTask { await check() } }
      }
    }
  }
}
