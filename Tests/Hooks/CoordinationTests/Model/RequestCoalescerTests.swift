import Core
import LocalServers
import PodContract
import TestSupport
import Testing

@testable import Coordination

/// Concurrent callers in one process.
@Suite struct RequestCoalescerTests {
  private let key = NamespacedKey(namespace: "team", key: "shared")
  private let store = GatedStore()
  private let locks = MemoryLockStore(time: time)
  private let clock = ManualTime(.stopped)
  private let semaphore: Semaphore

  init() { semaphore = Semaphore(store: store, locks: locks, name: "test", time: clock) }

  private func waitForFollowers(_ count: Int) async throws {
    let semaphore = semaphore
    let key = key
    try await waitUntil("\(count) callers wait") { semaphore.coalescer.followers(of: key) == count }
  }

  private func waitForReconciliations(_ count: Int) async throws {
    try await store.state.first { $0.requestedLengths.count == count ? () : nil }
  }

  /// Starts a caller.
  private func caller(
    _ length: Int = 100, deadline: Duration? = nil
  ) -> Task<Result<Semaphore.Acquisition, SemaphoreError>, Never> {
    let semaphore = semaphore
    let key = key
    return Task { await semaphore.result(key, length, deadline: deadline) }
  }

  private func holdLock() async throws -> Token {
    try await locks.take(key, as: Holder(pod: "", owner: "other", since: 1)).token
  }

  private func freeLock(_ token: Token) async throws {
    #expect(try await locks.release(key, token: token, podUID: nil, deadline: later))
  }

  @Test func callersDuringAReconciliationShareTheNextOne() async throws {
    store.state.update { $0.isOpen = false }
    let leader = caller(60)
    try await waitForReconciliations(1)
    var others: [Task<Result<Semaphore.Acquisition, SemaphoreError>, Never>] = []
    for index in 0..<50 {
      others.append(caller(61 + index))
      try await waitForFollowers(index + 1)
    }
    store.state.update { $0.isOpen = true }
    #expect(await leader.value.token != nil)
    for other in others { #expect(await other.value.token != nil) }
    // The last caller's length wins.
    #expect(store.state.current.requestedLengths == [60, 110])
    #expect(try await store.counts(key).numbers == [110, 59, 51])
  }

  @Test func callersDuringTheLockWaitJoinTheBatch() async throws {
    let token = try await holdLock()
    let leader = caller(10)
    try await waitForFollowers(0)
    let others = (0..<20).map { _ in caller(30) }
    try await waitForFollowers(20)
    try await freeLock(token)
    #expect(await leader.value.token != nil)
    for other in others { #expect(await other.value.token != nil) }
    #expect(store.state.current.requestedLengths == [30])
    #expect(try await locks.isFree(key))
  }

  @Test func keysDoNotWaitForEachOther() async throws {
    store.state.update { $0.isOpen = false }
    let leader = caller()
    try await waitForReconciliations(1)
    let other = NamespacedKey(namespace: "team", key: "other")
    async let second = semaphore.result(other, 3)
    try await waitForReconciliations(2)
    store.state.update { $0.isOpen = true }
    #expect(await second.token != nil)
    #expect(await leader.value.token != nil)
  }

  // MARK: Leader timeouts and cancellation

  @Test(arguments: [true, false])
  func aCancelledLeaderPromotesAFollower(whileReconciling: Bool) async throws {
    let token = whileReconciling ? nil : try await holdLock()
    store.state.update { $0.isOpen = false }
    let leader = caller()
    if whileReconciling {
      try await waitForReconciliations(1)
    } else {
      try await waitForFollowers(0)
    }
    let others = (0..<10).map { _ in caller() }
    try await waitForFollowers(10)
    leader.cancel()
    #expect(await leader.value.error?.isCancelled == true)
    if let token { try await freeLock(token) }
    store.state.update { $0.isOpen = true }
    for other in others { #expect(await other.value.token != nil) }
    #expect(semaphore.coalescer.followers(of: key) == nil)
    #expect(try await locks.isFree(key))
  }

  @Test func aTimedOutLeaderPromotesAFollower() async throws {
    let token = try await holdLock()
    let leader = caller(deadline: clock.now + .seconds(10))
    try await waitForFollowers(0)
    let others = (0..<10).map { _ in caller() }
    try await waitForFollowers(10)
    clock.advance(by: .seconds(10))
    let error = try #require(await leader.value.error)
    #expect(error.isLockHeld && error.description.contains("other"))
    try await freeLock(token)
    for other in others { #expect(await other.value.token != nil) }
  }

  @Test func aStoreFailureFailsAllFollowers() async throws {
    store.state.update {
      $0.isOpen = false
      $0.failures = [
        StoreError(
          .noQuorum, key: nil, quorum: 1, members: 1,
          failures: [.init(member: "redis-1", reason: "gone")])
      ]
    }
    let leader = caller()
    try await waitForReconciliations(1)
    let others = (0..<10).map { _ in caller() }
    try await waitForFollowers(10)
    store.state.update { $0.isOpen = true }
    for caller in [leader] + others {
      #expect(await caller.value.error?.description.contains("redis-1: gone") == true)
    }
    #expect(store.state.current.requestedLengths.count == 1)
    #expect(await caller().value.token != nil)
  }

  @Test func aContendedStoreFailsOnlyTheLeader() async throws {
    store.state.update {
      $0.isOpen = false
      $0.failures = [StoreError(.contended, key: nil, quorum: 1, members: 1)]
    }
    let leader = caller()
    try await waitForReconciliations(1)
    let others = (0..<10).map { _ in caller() }
    try await waitForFollowers(10)
    store.state.update { $0.isOpen = true }
    #expect(await leader.value.error != nil)
    for other in others { #expect(await other.value.token != nil) }
  }

  // MARK: Follower timeouts and cancellation

  @Test func aCancelledFollowerLeavesTheOthersAlone() async throws {
    store.state.update { $0.isOpen = false }
    let leader = caller()
    try await waitForReconciliations(1)
    let others = (0..<10).map { _ in caller() }
    try await waitForFollowers(10)
    for other in others[..<5] { other.cancel() }
    for other in others[..<5] { #expect(await other.value.error?.isCancelled == true) }
    try await waitForFollowers(5)
    store.state.update { $0.isOpen = true }
    #expect(await leader.value.token != nil)
    for other in others[5...] { #expect(await other.value.token != nil) }
    #expect(try await store.counts(key).inFlight == 6)
  }

  @Test func aFollowerDoesNotWaitBeyondItsDeadline() async throws {
    store.state.update { $0.isOpen = false }
    let leader = caller()
    try await waitForReconciliations(1)
    let follower = caller(deadline: clock.now + .seconds(10))
    try await waitForFollowers(1)
    clock.advance(by: .seconds(10))
    let error = try #require(await follower.value.error)
    #expect(error.isBusy && error.description.contains("used up the timeout"))
    #expect(await caller(deadline: clock.now - .seconds(1)).value.error?.isBusy == true)
    store.state.update { $0.isOpen = true }
    #expect(await leader.value.token != nil)
  }

  @Test func aTimedOutFollowerLearnsTheLockOwner() async throws {
    let token = try await holdLock()
    let leader = caller()
    // The leader has then seen who holds the lock.
    try await clock.waitForPause()
    let follower = caller(deadline: clock.now + .seconds(10))
    try await waitForFollowers(1)
    clock.advance(by: .seconds(10))
    let error = try #require(await follower.value.error)
    #expect(error.isLockHeld && error.description.contains("other"))
    try await freeLock(token)
    #expect(await leader.value.token != nil)
  }

  @Test func promotedFollowersThatTimeOutPromoteTheNext() async throws {
    let token = try await holdLock()
    var callers: [Task<Result<Semaphore.Acquisition, SemaphoreError>, Never>] = []
    for index in 0...10 {
      callers.append(caller(deadline: clock.now + .seconds(5 * (index + 1))))
      try await waitForFollowers(index)
    }
    // Each step passes the deadlines of the leader and of its successor.
    for index in stride(from: 0, to: 10, by: 2) {
      clock.advance(by: .seconds(10))
      for caller in callers[index...index + 1] { #expect(await caller.value.error != nil) }
    }
    try await freeLock(token)
    #expect(await callers[10].value.token != nil)
    #expect(semaphore.coalescer.followers(of: key) == nil)
  }
}
