import Coordination
import ServiceLifecycle
import TestSupport
import Testing

/// A store that starts on first use.
@Suite(.timeLimit(.minutes(2))) struct OnDemandLockStoreTests {
  private struct Running: Service {
    let store: OnDemandLockStore
    func run() async throws { try await store.run() }
  }

  private let inner = ScriptedStore(time: ManualTime())
  private let store: OnDemandLockStore

  init() { store = OnDemandLockStore(inner) }

  private func acquire() async throws {
    let holder = Holder(pod: "p", since: 0)
    _ = try await store.acquire(
      AdmissionFixture.key, as: holder, ttl: .seconds(5), deadline: .seconds(2000))
  }

  @Test func unusedStoreNeverRuns() async throws {
    let ending = try await ServiceOutcome.of(Running(store: store)) { group async throws in
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned && inner.calls == [])
  }

  @Test func unusedStoreDoesNotRunOnCancellation() async throws {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { try? await store.run() }
      group.cancelAll()
    }
    #expect(inner.calls == [])
  }

  @Test func firstCallStartsTheStore() async throws {
    let ending = try await ServiceOutcome.of(Running(store: store)) { group async throws in
      try await acquire()
      await inner.called(.run)
      // It starts only once.
      try await acquire()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    #expect(inner.calls.count { $0 == .run } == 1 && inner.calls.count { $0 == .acquire } == 2)
  }

  @Test func callBeforeRunIsRemembered() async throws {
    try await acquire()
    #expect(inner.calls == [.acquire])
    let ending = try await ServiceOutcome.of(Running(store: store)) { group async throws in
      await inner.called(.run)
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
  }

  @Test func runningItEndsWhenItIsCancelled() async throws {
    try await acquire()
    await withTaskGroup(of: Void.self) { group in
      group.addTask { try? await store.run() }
      await inner.called(.run)
      group.cancelAll()
    }
  }

  @Test func everyCallIsForwardedAndStartsTheStore() async throws {
    let (key, token, deadline) = (AdmissionFixture.key, Token("t"), Duration.seconds(2000))
    let holder = Holder(pod: "p", podUID: "u", since: 0)
    let requests: [(ScriptedStore.Operation, (OnDemandLockStore) async throws -> Void)] = [
      (.acquire, { _ = try await $0.acquire(key, as: holder, ttl: .zero, deadline: deadline) }),
      (
        .extend,
        {
          _ = try await $0.extend(
            key, .init(token: token), as: holder, ttl: .zero, deadline: deadline)
        }
      ),
      (
        .writeStartRecord,
        { _ = try await $0.writeStartRecord(key, token: token, podUID: "u", deadline: deadline) }
      ),
      (
        .deleteStartRecord, { try await $0.deleteStartRecord(key, podUID: "u", deadline: deadline) }
      ),
      (.release, { _ = try await $0.release(key, token: token, podUID: "u", deadline: deadline) }),
      (.releaseInBackground, { $0.releaseInBackground(key, token: token, podUID: "u") }),
      (.inspect, { _ = try await $0.inspect(key, podUID: nil, deadline: deadline) }),
      (.keys, { _ = try await $0.keys(deadline: deadline) }),
      (.check, { try await $0.check(deadline: deadline) }),
    ]
    for (operation, ask) in requests {
      let inner = ScriptedStore(time: ManualTime())
      let store = OnDemandLockStore(inner)
      try await ask(store)
      #expect(inner.calls == [operation])
      _ = try await ServiceOutcome.of(Running(store: store)) { group async throws in
        await inner.called(.run)
        await group.triggerGracefulShutdown()
      }
    }
  }

  @Test func errorsAreForwarded() async throws {
    inner.fail(.acquire)
    await #expect(throws: StoreError.self) { try await acquire() }
  }
}
