import Core
import LocalServers
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@testable import Accounting

@Suite(.timeLimit(.minutes(2))) struct DeferredSettlementsTests {
  private let limit = TokenLimit(tokens: 1_000_000, interval: .seconds(3600))

  /// Settles in memory; the first attempts fail.
  private final class FailingStore: TokenBudgetStore {
    struct State: Sendable {
      var failures: Int
      var mayHaveRun = false
      var settled: [Int] = []
      var wasUnanswered = false
    }

    let state: Observed<State>
    private let memory = MemoryTokenBudgetStore()

    init(failures: Int = 0, mayHaveRun: Bool = false) {
      state = Observed(State(failures: failures, mayHaveRun: mayHaveRun))
    }

    func admit(
      _ reservation: TokenReservation, holdFor: Duration
    ) async throws(BudgetError) -> TokenAdmission {
      try await memory.admit(reservation, holdFor: holdFor)
    }

    func renew(_ reservation: TokenReservation, holdFor: Duration) async throws(BudgetError) {
      try await memory.renew(reservation, holdFor: holdFor)
    }

    func settle(_ reservation: TokenReservation, used: Int) async throws(BudgetError)
      -> BudgetStatus
    {
      let error = state.update { state -> BudgetError? in
        if state.failures == 0 { return nil }
        state.failures -= 1
        return BudgetError(
          "away", mayHaveRun: state.mayHaveRun,
          reservation: reservation)
      }
      if let error { throw error }
      let settlement = try await memory.settle(reservation, used: used)
      state.update {
        $0.settled.append(used)
        $0.wasUnanswered = reservation.isUnanswered
      }
      return settlement
    }
  }

  private func reservation(_ store: FailingStore) async throws -> TokenReservation {
    try #require(
      try await store.admit("ann", limit: limit, estimate: 1, holdFor: .seconds(600)).reservation)
  }

  private func running(
    _ settlements: DeferredSettlements, _ body: () async throws -> Void
  ) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await settlements.run() }
      defer { group.cancelAll() }
      try await body()
    }
  }

  @Test func retriesUntilTheStoreRecovers() async throws {
    let store = FailingStore(failures: 3)
    let settlements = DeferredSettlements(
      store: store, retryTimeout: .seconds(60), retryDelay: .milliseconds(1), logger: .silent)
    let reservation = try await reservation(store)
    try await running(settlements) {
      settlements.settle(reservation, used: 7)
      try await store.state.first { $0.settled == [7] ? () : nil }
    }
    #expect(settlements.droppedCount == 0)
  }

  @Test func settlesForACancelledCaller() async throws {
    let store = FailingStore()
    let settlements = DeferredSettlements(store: store, logger: .silent)
    let reservation = try await reservation(store)
    try await running(settlements) {
      let caller = Task {
        withUnsafeCurrentTask { $0?.cancel() }
        settlements.settle(reservation, used: 3)
      }
      await caller.value
      try await store.state.first { $0.settled == [3] ? () : nil }
    }
  }

  @Test func aRetrySaysThatAnEarlierAttemptMayHaveRun() async throws {
    let store = FailingStore(failures: 1, mayHaveRun: true)
    let settlements = DeferredSettlements(
      store: store, retryTimeout: .seconds(60), retryDelay: .milliseconds(1), logger: .silent)
    try await running(settlements) {
      settlements.settle(TokenReservation("ann", limit: limit, estimate: 10), used: 7)
      try await store.state.first { $0.settled == [7] ? () : nil }
    }
    #expect(store.state.current.wasUnanswered)
  }

  @Test func dropsSettlementsInALongOutage() async throws {
    let store = FailingStore(failures: 100_000)
    let settlements = DeferredSettlements(
      store: store, retryTimeout: .zero, retryDelay: .milliseconds(1), logger: .silent)
    let reservation = try await reservation(store)
    try await running(settlements) {
      settlements.settle(reservation, used: 7)
      try await withDeadline(.seconds(60), "it is given up") {
        while settlements.droppedCount == 0 { try await Task.sleep(for: .milliseconds(2)) }
      }
    }
  }

  @Test func drainsTheQueueOnShutdown() async throws {
    let store = FailingStore(failures: 2)
    let settlements = DeferredSettlements(
      store: store, retryTimeout: .seconds(60), retryDelay: .milliseconds(1), logger: .silent)
    for used in 1...200 { settlements.settle(try await reservation(store), used: used) }
    let group = ServiceGroup(services: [settlements], logger: .silent)
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      tasks.addTask { try await group.run() }
      try await store.state.first { $0.settled.isEmpty ? nil : () }
      await group.triggerGracefulShutdown()
      try await tasks.waitForAll()
    }
    #expect(Set(store.state.current.settled) == Set(1...200))
    // After shutdown, settlements are dropped.
    settlements.settle(try await reservation(store), used: 1)
    #expect(settlements.droppedCount == 1)
  }

  @Test func boundsTheQueue() async throws {
    let store = FailingStore()
    let settlements = DeferredSettlements(store: store, capacity: 3, logger: .silent)
    for _ in 0..<5 {
      settlements.settle(try await reservation(store), used: 1)
    }
    #expect(settlements.droppedCount == 2)
    try await running(settlements) {
      try await store.state.first { $0.settled.count == 3 ? () : nil }
    }
  }
}
