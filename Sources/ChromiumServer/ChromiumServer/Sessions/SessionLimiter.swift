import Synchronization

/// Lets so many sessions be at one time; those who come later wait, the first of them first.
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

  /// - Parameter onWaiting: told how many wait, when that has changed; under a lock.
  init(concurrency: Int, queue: Int, onQueueLength: @escaping @Sendable (Int) -> Void = { _ in }) {
    state = Mutex(State(concurrency: concurrency, queue: queue))
    self.onQueueLength = onQueueLength
  }

  /// Those who are in, and those who wait.
  var counts: (active: Int, waiting: Int) { state.withLock { ($0.active, $0.waiters.count) } }

  /// Changes the limits; nobody who is in has to leave, and nobody who waits.
  func update(concurrency: Int, queue: Int) {
    let admitted = state.withLock { state in
      (state.concurrency, state.queue) = (concurrency, queue)
      return admit(&state)
    }
    for waiter in admitted { waiter.continuation.resume() }
  }

  /// Returns when the caller is in, who has to ``release()`` then.
  ///
  /// - Throws: `CancellationError`; ``SessionError`` if there is no place in the queue either, or
  ///   the gate is closed.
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

  /// As ``acquire()``, for no longer than until `deadline`.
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
      // Who was let in at the last moment is in.
      var outcome: Result<Void, any Error>?
      for await next in group {
        outcome = next ?? outcome
        group.cancelAll()
      }
      return outcome
    }
    do {
      try outcome?.get()
    } catch let refusal as SessionError {
      throw refusal
    } catch {
      throw Task.isCancelled ? .cancelled : .queueTimeout
    }
  }

  func release() {
    let admitted = state.withLock { state in
      state.active -= 1
      return admit(&state)
    }
    for waiter in admitted { waiter.continuation.resume() }
  }

  /// Lets in as many as there is room for.
  private func admit(_ state: inout State) -> [Waiter] {
    let count = min(max(0, state.concurrency - state.active), state.waiters.count)
    guard count > 0 else { return [] }
    state.active += count
    let admitted = Array(state.waiters.prefix(count))
    state.waiters.removeFirst(count)
    onQueueLength(state.waiters.count)
    return admitted
  }

  /// Lets nobody in any more, those who wait included.
  func close() {
    let refused = state.withLock { state in
      state.isClosed = true
      defer {
        state.waiters = []
        onQueueLength(0)
      }
      return state.waiters
    }
    for waiter in refused { waiter.continuation.resume(throwing: SessionError.stopping) }
  }
}

/// Why a client gets no session.
enum SessionError: Error, Hashable {
  /// All sessions are taken, and so are the places in the queue.
  case full
  /// It has waited in the queue for as long as clients may.
  case queueTimeout
  /// The server is about to end.
  case stopping
  /// There is no browser.
  case noBrowser(BrowserError)
  /// The session was started with another token.
  case otherOwner
  /// The client has gone.
  case cancelled
}
