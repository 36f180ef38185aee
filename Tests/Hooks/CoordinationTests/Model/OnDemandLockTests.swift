import Core
import LocalServers
import Logging
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import Coordination

/// A running semaphore starts its lock store only when it first needs the lock.
@Suite(.timeLimit(.minutes(2))) struct OnDemandLockTests {
  /// In-memory locks that count how often they were started.
  private struct CountingStorage: StateStorage {
    let memory = MemoryStorage<LockState>(time: time)
    let runs = Observed(0)

    func update<Result: Sendable>(
      _ key: NamespacedKey, allowsCached: Bool, deadline: Duration,
      _ change: @escaping StateChange<LockState, Result>,
      undo: @escaping @Sendable (Result) -> StateChange<LockState, Bool>?
    ) async throws(StoreError) -> Result {
      try await memory.update(key, deadline: deadline, change)
    }

    func updateInBackground(_: NamespacedKey, _: @escaping StateChange<LockState, Bool>) {}
    func read(_: NamespacedKey, deadline: Duration) -> LockState { LockState() }
    func cached(_ key: NamespacedKey) -> LockState? { nil }

    func readAll(deadline: Duration) -> [NamespacedKey: LockState] { [:] }
    func watch(_: NamespacedKey, _: Waiter, onWakeup: @escaping @Sendable () -> Void) {}
    func check(deadline: Duration) {}

    func run() async throws {
      runs.update { $0 += 1 }
      try await memory.run()
    }
  }

  private struct Running: Service {
    let semaphore: Semaphore
    let hasStarted = Observed(false)

    func run() async throws {
      hasStarted.update { $0 = true }
      try await semaphore.run()
    }
  }

  enum Ending: CaseIterable { case shutdown, cancellation }

  private let key = NamespacedKey(namespace: "team", key: "on-demand")
  private let storage = CountingStorage()
  private let semaphore: Semaphore

  init() {
    semaphore = Semaphore(
      store: MemorySemaphoreStore(time: time),
      locks: StateLockStore(storage: storage, time: time, allowsForClockDrift: false), time: time)
  }

  /// Runs the semaphore during `body`, and waits until it has ended.
  private func run(until ending: Ending, _ body: () async throws -> Void) async throws {
    let service = Running(semaphore: semaphore)
    let group = ServiceGroup(services: [service], logger: .silent)
    let task = Task { try await group.run() }
    try await service.hasStarted.first { $0 ? () : nil }
    try await body()
    switch ending {
    case .shutdown:
      await group.triggerGracefulShutdown()
      try await task.value
    case .cancellation:
      task.cancel()
      _ = await task.result
    }
  }

  @Test(arguments: Ending.allCases)
  func anUnusedLockStoreNeverRuns(ending: Ending) async throws {
    try await run(until: ending) {
      _ = try await semaphore.store.counts(key, deadline: later)
    }
    #expect(storage.runs.current == 0)
  }

  @Test(arguments: Ending.allCases, [true, false])
  func theFirstAcquisitionStartsTheLockStoreOnce(ending: Ending, isBeforeRun: Bool) async throws {
    if isBeforeRun { _ = try await semaphore.take(key, 2) }
    try await run(until: ending) {
      if !isBeforeRun { _ = try await semaphore.take(key, 2) }
      try await storage.runs.first { $0 > 0 ? () : nil }
      _ = try await semaphore.take(key, 2)
    }
    #expect(storage.runs.current == 1)
  }
}
