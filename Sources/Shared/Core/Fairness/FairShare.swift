import Synchronization

/// Limits how many operations run at once, so that no key, such as a namespace, can keep the others
/// waiting.
///
/// Keys take turns, and a key gets another slot only while it has fewer than are free. The last
/// quarter is kept for keys that have nothing running, so slow operations of a few keys cannot block
/// the rest. There is no fixed rate: an operation waits only while the slots that it may use are
/// taken.
///
/// ```swift
/// let share = FairShare("store requests", slots: 64, waitingPerKey: 1000)
/// try await share.run(for: namespace, deadline: deadline) { try await store.read(key) }
/// ```
package final class FairShare: Sendable {
  /// An operation did not get a slot, and has not run. It can be tried again.
  package struct Throttled: Error, CustomStringConvertible {
    package let description: String
  }

  private final class Ticket: Sendable {
    let hasSlot = Observed(false)
  }

  private struct State {
    var waiting: FairQueue<Ticket>
    var running: [String: Int] = [:]
    var total = 0
  }

  private let operations: String
  private let slots: Int
  private let time: any TimeSource
  private let state: Mutex<State>

  /// Creates a share in which nothing runs.
  ///
  /// - Parameters:
  ///   - operations: What is limited, as a plural for error messages.
  ///   - slots: The most operations that run at once. One key can have half of them.
  ///   - waitingPerKey: The most ordinary operations of one key that wait, and the most urgent
  ///     ones; at least 1.
  ///   - time: The clock of the deadlines.
  package init(
    _ operations: String, slots: Int, waitingPerKey: Int, time: any TimeSource = SystemTime()
  ) {
    self.operations = operations
    self.slots = slots
    self.time = time
    state = Mutex(State(waiting: FairQueue(limitPerKey: waitingPerKey)))
  }

  /// Waits for a slot, and runs `body` in it.
  ///
  /// - Parameters:
  ///   - key: On whose behalf the operation runs.
  ///   - isUrgent: Whether it goes before the waiting operations of the same key. It gains nothing
  ///     over other keys, because any of them could claim urgency.
  ///   - deadline: When `body` must have ended. The wait leaves it a quarter of the time, so that no
  ///     slot is spent on an operation that cannot finish.
  ///   - body: The operation. It must keep the deadline itself.
  /// - Returns: The result of `body`.
  /// - Throws: ``Throttled`` if the key's queue is full, the wait is too long or it is cancelled.
  ///   Otherwise the error of `body`.
  package func run<Result>(
    for key: String, isUrgent: Bool = false, deadline: Duration,
    _ body: () async throws -> Result
  ) async throws -> Result {
    let ticket = Ticket()
    let isQueued = state.withLock { state in
      defer { assignSlots(&state) }
      return state.waiting.append(ticket, for: key, isUrgent: isUrgent)
    }
    guard isQueued else { throw throttled(key) }
    defer { leave(ticket, of: key) }
    if !ticket.hasSlot.current {
      await wait(for: ticket, until: deadline - (deadline - time.now) / 4)
    }
    guard ticket.hasSlot.current else { throw throttled(key) }
    return try await body()
  }

  private func wait(for ticket: Ticket, until limit: Duration) async {
    await withTaskGroup(of: Void.self) { [time] group in
      group.addTask { try? await time.sleep(until: limit) }
      group.addTask { _ = try? await ticket.hasSlot.first { $0 ? true : nil } }
      await group.next()
      group.cancelAll()
    }
  }

  /// Gives up the ticket's slot, or its place in the queue.
  private func leave(_ ticket: Ticket, of key: String) {
    state.withLock { state in
      guard ticket.hasSlot.current else {
        return state.waiting.removeAll(of: key) { $0 === ticket }
      }
      let count = state.running[key, default: 1] - 1
      state.running[key] = count > 0 ? count : nil
      state.total -= 1
      assignSlots(&state)
    }
  }

  private func assignSlots(_ state: inout State) {
    while state.total < slots {
      let free = slots - state.total
      let next = state.waiting.popFirst { [running = state.running] key in
        guard let own = running[key] else { return true }
        return free > max(own, slots / 4)
      }
      guard let (key, ticket) = next else { return }
      state.running[key, default: 0] += 1
      state.total += 1
      ticket.hasSlot.update { $0 = true }
    }
  }

  private func throttled(_ key: String) -> Throttled {
    Throttled(description: "\(key) has too many \(operations) in progress; try again in a second")
  }
}
