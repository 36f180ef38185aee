import Coordination
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookStatus
@testable import HookTestSupport

/// Background reads must not add to the load of a large or failing store.
@Suite(.timeLimit(.minutes(2))) struct StoreObserverTests {
  private let time = ManualTime(unixSeconds: Example.today)
  private let store: ScriptedStore

  init() { store = ScriptedStore(time: time) }

  private func occupy(_ key: NamespacedKey = Example.key) async throws {
    let holder = Holder(pod: "other", podUID: "other-uid", since: Example.today)
    _ = try await store.memory.acquire(
      key, as: holder, ttl: .seconds(60), deadline: time.now + .seconds(1))
  }

  private func observe(_ body: (StoreObserver) async throws -> Void) async throws {
    let observer = StoreObserver(
      StoreReader(store: Locks(store, time: time)), stores: [store], events: RecentEvents(),
      time: time)
    let outcome = try await ServiceOutcome.of(observer) { group in
      try await body(observer)
      await group.triggerGracefulShutdown()
    }
    #expect(outcome == .returned)
  }

  @Test func storeThatHasGrownIsOnlyCounted() async throws {
    try await occupy()
    try await observe { observer in
      #expect(await observer.sample(after: .seconds(60)) == SamplingPolicy.minimumPause)
      for number in 0..<SamplingPolicy.keyLimit {
        try await occupy(NamespacedKey(namespace: "demo", key: "\(number)"))
      }
      let before = store.calls.count
      #expect(await observer.sample(after: .seconds(15)) == SamplingPolicy.maximumPause)
      #expect(store.calls.dropFirst(before) == [.keys])
    }
  }

  @Test func failureDoublesThePause() async throws {
    store.fail(.keys)
    try await observe { observer in
      #expect(await observer.sample(after: .seconds(15)) == .seconds(30))
      #expect(await observer.sample(after: .seconds(480)) == SamplingPolicy.maximumPause)
    }
  }

  @Test func largeOrSlowStoreIsReadLessOften() {
    #expect(SamplingPolicy.pause(keyCount: 10, readDuration: .milliseconds(5)) == .seconds(15))
    #expect(SamplingPolicy.pause(keyCount: 250, readDuration: .zero) == .seconds(50))
    #expect(SamplingPolicy.pause(keyCount: 10, readDuration: .seconds(2)) == .seconds(100))
  }
}
