import Synchronization

/// Limits concurrent browser sessions: a semaphore with a bounded first-in, first-out wait queue.
final class SessionLimiter: Sendable {
  private struct Waiter {
    let id: UInt64
    let continuation: CheckedContinuation<Void, any Error>
  }

  private struct State {
    var concurrency: Int
    var queue: Int
    var active = 0
    var waiters: [Waiter] = []
    var lastID: UInt64 = 0
    var isClosed = false
  }

  private let state: Mutex<State>
  private let onQueueLength: @Sendable (Int) -> Void

  /// - Parameter onQueueLength: Called under a lock whenever the length of the queue changes.
  init(concurrency: Int, queue: Int, onQueueLength: @escaping @Sendable (Int) -> Void = { _ in }) {
    state = Mutex(State(concurrency: concurrency, queue: queue))
    self.onQueueLength = onQueueLength
  }

  var counts: (active: Int, waiting: Int) { state.withLock { ($0.active, $0.waiters.count) } }

  /// Changes the limits. Lowering them evicts neither active nor queued clients.
  func update(concurrency: Int, queue: Int) {
    let granted = state.withLock { state in
      (state.concurrency, state.queue) = (concurrency, queue)
      return grantPermits(&state)
    }
    for waiter in granted { waiter.continuation.resume() }
  }

  /// Waits for a permit. The caller must ``release()`` it.
  ///
  /// - Throws: `CancellationError`, or ``SessionError`` if the queue is full or the limiter is
  ///   closed.
  func acquire() async throws {
    let id = state.withLock { state in
      state.lastID += 1
      return state.lastID
    }
    try await withTaskCancellationHandler {
      try await withCheckedThrowingContinuation { continuation in
        let outcome: Result<Void, any Error>? = state.withLock { state in
          if Task.isCancelled { return .failure(CancellationError()) }
          if state.isClosed { return .failure(SessionError.stopping) }
          if state.active < state.concurrency, state.waiters.isEmpty {
            state.active += 1
            return .success(())
          }
          guard state.waiters.count < state.queue else {
            return .failure(SessionError.full)
          }
          state.waiters.append(Waiter(id: id, continuation: continuation))
          onQueueLength(state.waiters.count)
          return nil
        }
        if let outcome { continuation.resume(with: outcome) }
      }
    } onCancel: {
      let waiter = state.withLock { state -> Waiter? in
        guard let index = state.waiters.firstIndex(where: { $0.id == id }) else {
          return nil
        }
        defer { onQueueLength(state.waiters.count) }
        return state.waiters.remove(at: index)
      }
      waiter?.continuation.resume(throwing: CancellationError())
    }
  }

  /// Waits for a permit until `deadline`.
  func acquire(until deadline: ContinuousClock.Instant) async throws(SessionError) {
    let outcome = await withTaskGroup(of: Result<Void, any Error>?.self) { group in
      group.addTask { [self] in
        do {
          try await acquire()
          return .success(())
        } catch {
          return .failure(error)
        }
      }
      group.addTask {
        try? await Task.sleep(until: deadline, clock: .continuous)
        return nil
      }
      // A permit that is granted at the deadline still counts, or it would leak.
      var outcome: Result<Void, any Error>?
      for await next in group {
        outcome = next ?? outcome
        group.cancelAll()
      }
      return outcome
    }
    do {
      try outcome?.get()
    } catch let sessionError as SessionError {
      throw sessionError
    } catch {
      throw Task.isCancelled ? .cancelled : .queueTimeout
    }
  }

  func release() {
    let granted = state.withLock { state in
      state.active -= 1
      return grantPermits(&state)
    }
    for waiter in granted { waiter.continuation.resume() }
  }

  /// Grants free permits to the first waiters, and returns them.
  private func grantPermits(_ state: inout State) -> [Waiter] {
    let count = min(max(0, state.concurrency - state.active), state.waiters.count)
    guard count > 0 else { return [] }
    state.active += count
    let granted = Array(state.waiters.prefix(count))
    state.waiters.removeFirst(count)
    onQueueLength(state.waiters.count)
    return granted
  }

  /// Rejects all queued and future callers.
  func close() {
    let rejected = state.withLock { state in
      state.isClosed = true
      defer {
        state.waiters = []
        onQueueLength(0)
      }
      return state.waiters
    }
    for waiter in rejected { waiter.continuation.resume(throwing: SessionError.stopping) }
  }
}

/// Why a client cannot get a session.
enum SessionError: Error, Hashable {
  /// All sessions are in use and the queue is full.
  case full
  /// No session became free within the queue timeout.
  case queueTimeout
  /// The server is shutting down.
  case stopping
  case noBrowser(BrowserError)
  /// The session was started with another token.
  case otherOwner
  /// The client disconnected.
  case cancelled
}
