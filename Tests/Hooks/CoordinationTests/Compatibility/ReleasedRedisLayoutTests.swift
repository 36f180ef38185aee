import Coordination
import Core
import PodContract
import Testing

/// Compares what the stores read and write in Redis with `Tests/Hooks/Samples`. Running sidecars use
/// Redis themselves, so change the code and not the samples.
@Suite(.timeLimit(.minutes(2))) struct ReleasedRedisLayoutTests {
  private var deadline: Duration { SystemTime().now + .seconds(120) }

  @Test(arguments: StoredSample.commits)
  func locksAreReadAndWrittenAsRecorded(commit: String) async throws {
    let sample = try StoredSample("exactly-one-pod-hook/redis.json", of: commit)
    try await SampleRedis.with(keyPrefix: sample.keyPrefix) { redis async throws in
      let store = redis.locks
      for state in [sample.claimed, sample.held] {
        try await redis.erase()
        let result = try await store.acquire(
          state.key, as: state.holder.value, ttl: .seconds(600), deadline: deadline)
        guard case .granted(let grant) = result else { throw SampleRedis.NotGranted() }
        if let waiter = state.waiter {
          _ = try await store.joinWaitQueue(
            state.key, Waiter(id: #require(waiter.claimID)), as: waiter.value, deadline: deadline)
        }
        try await redis.expectToHold(state, token: grant.token)

        try await redis.restore(state)
        let lock = try await store.inspect(state.key, deadline: deadline)
        #expect(lock.owner?.record.token == state.token)
        #expect(lock.fencingToken == 1)
        state.holder.expectToBe(lock.owner?.record.holder)
        state.waiter?.expectToBe(lock.waiters.first)
      }
      try await redis.expectWakeup(of: sample) { held in
        try await store.release(
          held.key, token: held.token, podUID: held.holder.podUID, deadline: deadline)
      }
      try await redis.expectNotices(of: sample, on: LockNoticeBoard(store))
    }
  }

  @Test(arguments: StoredSample.commits)
  func permitsAreReadAndWrittenAsRecorded(commit: String) async throws {
    let sample = try StoredSample("at-least-semaphore-pod-hook/redis.json", of: commit)
    try await SampleRedis.with(keyPrefix: sample.keyPrefix) { redis async throws in
      let store = redis.permits
      for state in [sample.claimed, sample.held] {
        try await redis.erase()
        _ = try await store.reconcile(state.key, length: 1, deadline: deadline)
        let token = try await store.acquire(
          state.key, length: 1, ahead: nil, as: state.holder.value, lifetime: store.staleAfter,
          deadline: deadline)
        if let waiter = state.waiter {
          _ = try await store.joinWaitQueue(
            state.key, Waiter(id: #require(waiter.claimID)), as: waiter.value, deadline: deadline)
        }
        try await redis.expectToHold(state, token: #require(token))

        try await redis.restore(state)
        let permits = try await store.permits(state.key, deadline: deadline)
        #expect(permits.map(\.token) == [state.token])
        #expect(try await store.counts(state.key, deadline: deadline).length == 1)
        state.holder.expectToBe(permits.first?.holder)
        state.waiter?.expectToBe(try await store.waiters(state.key, deadline: deadline).first)
      }
      try await redis.expectWakeup(of: sample) { held in
        try await store.release(
          held.key, token: held.token, podUID: held.holder.podUID, deadline: deadline)
      }
      try await redis.expectNotices(of: sample, on: store)
    }
  }
}
