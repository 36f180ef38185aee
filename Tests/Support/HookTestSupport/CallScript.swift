import Coordination
import Synchronization

/// Scripts the failures of a test store and records its calls.
final class CallScript<Operation: Hashable & Sendable>: Sendable {
  private typealias Waiter = CheckedContinuation<Void, Never>

  private struct State {
    var failing: Set<Operation> = []
    var failure = ScriptedStore.unavailable
    /// Operations that take effect but whose responses are lost.
    var lostResponses: Set<Operation> = []
    /// Operations that block until they are unblocked.
    var held: Set<Operation> = []
    var blockedCalls: [Waiter] = []
    var calls: [Operation] = []
    var callers: [(operation: Operation, count: Int, resume: Waiter)] = []
    var cancelled: Set<Operation> = []
    var cancellers: [(operation: Operation, resume: Waiter)] = []
    var hook: (@Sendable (Operation) -> Void)?
  }

  private let state = Mutex(State())

  var calls: [Operation] { state.withLock { $0.calls } }

  func fail(_ operations: [Operation]) { state.withLock { $0.failing.formUnion(operations) } }
  func fail(_ operation: Operation, with error: StoreError) {
    state.withLock {
      $0.failing.insert(operation)
      $0.failure = error
    }
  }
  func loseResponses(to operations: [Operation]) {
    state.withLock { $0.lostResponses.formUnion(operations) }
  }
  func recover() {
    state.withLock {
      $0.failing = []
      $0.lostResponses = []
    }
  }
  func before(_ hook: @escaping @Sendable (Operation) -> Void) {
    state.withLock { $0.hook = hook }
  }

  func hold(_ operation: Operation) { state.withLock { _ = $0.held.insert(operation) } }
  func unblock() {
    let blockedCalls = state.withLock { state in
      state.held = []
      defer { state.blockedCalls = [] }
      return state.blockedCalls
    }
    for waiter in blockedCalls { waiter.resume() }
  }

  // MARK: - Waiting

  func called(_ operation: Operation, times count: Int) async {
    await withCheckedContinuation { continuation in
      let isCalled = state.withLock { state in
        if state.calls.count(where: { $0 == operation }) >= count { return true }
        state.callers.append((operation, count, continuation))
        return false
      }
      if isCalled { continuation.resume() }
    }
  }

  func cancelled(_ operation: Operation) async {
    await withCheckedContinuation { continuation in
      let isCancelled = state.withLock { state in
        if state.cancelled.contains(operation) { return true }
        state.cancellers.append((operation, continuation))
        return false
      }
      if isCancelled { continuation.resume() }
    }
  }

  // MARK: - Being called

  /// Call this at the start of every operation.
  func enter(_ operation: Operation) throws(StoreError) {
    note(operation)
    if let error = failure(of: operation) { throw error }
  }

  /// Like `enter`, for operations that can block. As with a request in flight, a blocked operation
  /// continues even if its caller is cancelled.
  func pass(_ operation: Operation) async throws(StoreError) {
    note(operation)
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isHeld = state.withLock { state in
          guard state.held.contains(operation) else { return false }
          state.blockedCalls.append(continuation)
          return true
        }
        if !isHeld { continuation.resume() }
      }
    } onCancel: {
      let waiters = state.withLock { state in
        guard state.held.contains(operation) else { return [Waiter]() }
        state.cancelled.insert(operation)
        let waiters = state.cancellers.filter { $0.operation == operation }.map(\.resume)
        state.cancellers.removeAll { $0.operation == operation }
        return waiters
      }
      for waiter in waiters { waiter.resume() }
    }
    if let error = failure(of: operation) { throw error }
  }

  /// Call this at the end of an operation whose response can be lost.
  func finish(_ operation: Operation) throws(StoreError) {
    if state.withLock({ $0.lostResponses.contains(operation) }) { throw ScriptedStore.unavailable }
  }

  private func failure(of operation: Operation) -> StoreError? {
    state.withLock { $0.failing.contains(operation) ? $0.failure : nil }
  }

  private func note(_ operation: Operation) {
    let (hook, waiters) = state.withLock { state in
      state.calls.append(operation)
      let count = state.calls.count { $0 == operation }
      let isReached = { (caller: (operation: Operation, count: Int, resume: Waiter)) in
        caller.operation == operation && caller.count <= count
      }
      let waiters = state.callers.filter(isReached).map(\.resume)
      state.callers.removeAll(where: isReached)
      return (state.hook, waiters)
    }
    for waiter in waiters { waiter.resume() }
    hook?(operation)
  }
}
