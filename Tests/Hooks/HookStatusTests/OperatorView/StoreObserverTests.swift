import Coordination
import ServiceLifecycle
import Testing

@testable import PodHook

/// Background reads must not add to the load of a large or failing store.
@Suite(.timeLimit(.minutes(2))) struct StoreObserverTests {
  private let fixture = AdmissionFixture()

  private func observe(_ body: (StoreObserver<LockReport>) async throws -> Void) async throws {
    let observer = StoreObserver<LockReport>(
      .locks(fixture.store), stores: [fixture.store], permitLifetime: .zero, events: RecentEvents(),
      time: fixture.time)
    let outcome = try await ServiceOutcome.of(observer) { group in
      try await body(observer)
      await group.triggerGracefulShutdown()
    }
    #expect(outcome == .returned)
  }

  @Test func storeThatHasGrownIsOnlyCounted() async throws {
    try await fixture.occupy()
    try await observe { observer in
      #expect(await observer.sample(after: .seconds(60)) == SamplingPolicy.minimumPause)
      for number in 0..<SamplingPolicy.keyLimit {
        try await fixture.occupy(NamespacedKey(namespace: "demo", key: "\(number)"))
      }
      let before = fixture.store.calls.count
      #expect(await observer.sample(after: .seconds(15)) == SamplingPolicy.maximumPause)
      #expect(fixture.store.calls.dropFirst(before) == [.keys])
    }
  }

  @Test func failureDoublesThePause() async throws {
    fixture.store.fail(.keys)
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
