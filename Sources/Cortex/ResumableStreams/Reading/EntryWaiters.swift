import Synchronization

/// Suspends the readers of resumed response streams until the next event (entry) is buffered. A
/// reader's *position* is the number of the last entry it has received.
final class EntryWaiters: Sendable {
  private struct Waiter {
    let position: UInt32
    let deadline: Duration
    let isRemote: Bool
    let continuation: CheckedContinuation<Void, Never>
  }

  private struct State {
    var streams: [StreamName: [UInt64: Waiter]] = [:]
    var count = 0
    var lastID: UInt64 = 0

    mutating func remove(_ name: StreamName, where matches: (UInt64, Waiter) -> Bool) -> [Waiter] {
      guard var waiters = streams[name] else { return [] }
      var removed: [Waiter] = []
      for (id, waiter) in waiters where matches(id, waiter) {
        removed.append(waiter)
        waiters[id] = nil
      }
      streams[name] = waiters.isEmpty ? nil : waiters
      count -= removed.count
      return removed
    }
  }

  private let state = Mutex(State())

  var count: Int { state.withLock { $0.count } }

  /// Waits for an entry after `position`, or until `deadline`. May return spuriously.
  ///
  /// - Parameter isRemote: Whether another replica writes the stream; see ``remoteStreams()``.
  /// - Parameter isReady: Called after registration, so no wakeup is lost. True skips the wait.
  func wait(
    for name: StreamName, after position: UInt32, until deadline: Duration, isRemote: Bool = false,
    unless isReady: @Sendable () -> Bool
  ) async throws(ResumeError) {
    let id = state.withLock { state in
      state.lastID += 1
      return state.lastID
    }
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isRegistered = state.withLock { state in
          // Checked under the lock: a later cancellation finds the registered waiter.
          if Task.isCancelled { return false }
          state.streams[name, default: [:]][id] = Waiter(
            position: position, deadline: deadline, isRemote: isRemote, continuation: continuation)
          state.count += 1
          return true
        }
        if !isRegistered {
          continuation.resume()
        } else if isReady() {
          resumeWaiters(name) { other, _ in other == id }
        }
      }
    } onCancel: {
      resumeWaiters(name) { other, _ in other == id }
    }
    if Task.isCancelled { throw .cancelled }
  }

  /// Wakes the readers whose position is before `number`.
  func wake(_ name: StreamName, upTo number: UInt32) {
    resumeWaiters(name) { _, waiter in waiter.position < number }
  }

  /// Wakes all readers of a stream.
  func wake(_ name: StreamName) { resumeWaiters(name) { _, _ in true } }

  /// Wakes the readers whose deadline has passed.
  func expire(at now: Duration) {
    let expired = state.withLock { state in
      Array(state.streams.keys).flatMap { name in
        state.remove(name) { _, waiter in waiter.deadline <= now }
      }
    }
    for waiter in expired { waiter.continuation.resume() }
  }

  /// Returns the awaited streams that another replica writes.
  func remoteStreams() -> [StreamName] {
    state.withLock { state in
      state.streams.compactMap { $1.values.contains(where: \.isRemote) ? $0 : nil }
    }
  }

  private func resumeWaiters(_ name: StreamName, where matches: (UInt64, Waiter) -> Bool) {
    let ended = state.withLock { $0.remove(name, where: matches) }
    for waiter in ended { waiter.continuation.resume() }
  }
}
