import NIOCore
import Synchronization

/// Cancels gRPC calls to etcd that exceed their deadlines.
///
/// One periodic timer checks all running calls. At thousands of calls per second, that is cheaper
/// than a timer for each call that almost never fires.
final class CallDeadlines: Sendable {
  private struct Entry: Sendable {
    let deadline: NIODeadline
    let cancel: @Sendable () -> Void
  }

  private struct State {
    var entries: [UInt64: Entry] = [:]
    var lastID: UInt64 = 0
    var isTimerRunning = false
  }

  private static let resolution = TimeAmount.milliseconds(10)

  private let eventLoop: any EventLoop
  private let state = Mutex(State())

  init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  /// Calls `cancel` once after `deadline`, unless the returned ID is removed first.
  func add(_ deadline: NIODeadline, cancel: @escaping @Sendable () -> Void) -> UInt64 {
    let (id, startsTimer) = state.withLock { state in
      state.lastID += 1
      state.entries[state.lastID] = Entry(deadline: deadline, cancel: cancel)
      defer { state.isTimerRunning = true }
      return (state.lastID, !state.isTimerRunning)
    }
    if startsTimer { scheduleCheck() }
    return id
  }

  func remove(_ id: UInt64) { state.withLock { _ = $0.entries.removeValue(forKey: id) } }

  private func scheduleCheck() {
    _ = eventLoop.scheduleTask(in: Self.resolution) { self.cancelOverdueCalls() }
  }

  private func cancelOverdueCalls() {
    let now = eventLoop.now
    let (overdue, keepsTimerRunning) = state.withLock { state in
      let overdue = state.entries.filter { $0.value.deadline <= now }
      for id in overdue.keys { state.entries[id] = nil }
      state.isTimerRunning = !state.entries.isEmpty
      return (overdue, state.isTimerRunning)
    }
    for entry in overdue.values { entry.cancel() }
    if keepsTimerRunning { scheduleCheck() }
  }
}
