import Synchronization

/// Limits how many operations run at once: a semaphore with a first-in, first-out wait queue.
package final class AsyncSemaphore: Sendable {
  /// Why a caller got no permit.
  package enum Failure: Error {
    case full, timedOut, closed, cancelled
  }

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

  /// - Parameters:
  ///   - concurrency: The number of permits.
  ///   - queue: The most callers that may wait.
  ///   - onQueueLength: Called under a lock whenever the length of the queue changes.
  package init(
    concurrency: Int, queue: Int = .max, onQueueLength: @escaping @Sendable (Int) -> Void = { _ in }
  ) {
    state = Mutex(State(concurrency: concurrency, queue: queue))
    self.onQueueLength = onQueueLength
  }

  /// The numbers of permits in use and of waiting callers.
  package var counts: (active: Int, waiting: Int) {
    state.withLock { ($0.active, $0.waiters.count) }
  }

  /// Changes the limits. Lowering them evicts neither active nor queued clients.
  package func update(concurrency: Int, queue: Int) {
    let granted = state.withLock { state in
      state.concurrency = concurrency
      state.queue = queue
      return grantPermits(&state)
    }
    for waiter in granted { waiter.continuation.resume() }
  }

  /// Waits for a permit. The caller must ``release()`` it.
  ///
  /// - Throws: `CancellationError`, or ``Failure`` if the queue is full or the semaphore closed.
  package func acquire() async throws {
    let id = state.withLock { state in
      state.lastID += 1
      return state.lastID
    }
    try await withTaskCancellationHandler {
      try await withCheckedThrowingContinuation { continuation in
        let outcome: Result<Void, any Error>? = state.withLock { state in
          if Task.isCancelled { return .failure(CancellationError()) }
          if state.isClosed { return .failure(Failure.closed) }
          if state.active < state.concurrency, state.waiters.isEmpty {
            state.active += 1
            return .success(())
          }
          guard state.waiters.count < state.queue else {
            return .failure(Failure.full)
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
  package func acquire(until deadline: ContinuousClock.Instant) async throws(Failure) {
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
    } catch let failure as Failure {
      throw failure
    } catch {
      throw Task.isCancelled ? .cancelled : .timedOut
    }
  }

  /// Runs `body` with a permit. It throws as ``acquire()`` and `body` do.
  package func withPermit<Value>(_ body: () async throws -> Value) async throws -> Value {
    try await acquire()
    defer { release() }
    return try await body()
  }

  /// Returns a permit.
  package func release() {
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
  package func close() {
    let rejected = state.withLock { state in
      state.isClosed = true
      defer {
        state.waiters = []
        onQueueLength(0)
      }
      return state.waiters
    }
    for waiter in rejected { waiter.continuation.resume(throwing: Failure.closed) }
  }
}
