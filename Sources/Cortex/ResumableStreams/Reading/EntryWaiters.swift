import Synchronization

/// Readers that wait for the next entry of a stream.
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

  /// Waits until ``wake(_:upTo:)`` says that there is an entry behind `position`, until
  /// ``expire(at:)`` comes to the deadline, or for nothing.
  ///
  /// - Parameters:
  ///   - isRemote: whether it is among ``remotePositions()``.
  ///   - isReady: asked once the waiter cannot be missed any more: whether not to wait.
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
        let isWaiting = state.withLock { state in
          // Whoever cancels before this finds no waiter, and who does so later finds it.
          if Task.isCancelled { return false }
          state.streams[name, default: [:]][id] = Waiter(
            position: position, deadline: deadline, isRemote: isRemote, continuation: continuation)
          state.count += 1
          return true
        }
        if !isWaiting {
          continuation.resume()
        } else if isReady() {
          end(name) { other, _ in other == id }
        }
      }
    } onCancel: {
      end(name) { other, _ in other == id }
    }
    if Task.isCancelled { throw .cancelled }
  }

  /// There are entries up to this one.
  func wake(_ name: StreamName, upTo number: UInt32) {
    end(name) { _, waiter in waiter.position < number }
  }

  /// Something else has become of the stream.
  func wake(_ name: StreamName) { end(name) { _, _ in true } }

  /// Lets those go whose deadline has come.
  func expire(at now: Duration) {
    let expired = state.withLock { state in
      Array(state.streams.keys).flatMap { name in
        state.remove(name) { _, waiter in waiter.deadline <= now }
      }
    }
    for waiter in expired { waiter.continuation.resume() }
  }

  /// For each stream that somebody waits for and that is written elsewhere, the earliest position.
  func remotePositions() -> [StreamName: UInt32] {
    state.withLock { state in
      state.streams.compactMapValues { waiters in
        waiters.values.filter(\.isRemote).map(\.position).min()
      }
    }
  }

  private func end(_ name: StreamName, where matches: (UInt64, Waiter) -> Bool) {
    let ended = state.withLock { $0.remove(name, where: matches) }
    for waiter in ended { waiter.continuation.resume() }
  }
}
