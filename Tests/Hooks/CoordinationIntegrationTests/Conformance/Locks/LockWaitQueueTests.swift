import Coordination
import Core
import PodContract
import Redis
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedServers) struct LockWaitQueueTests {
    @Test(arguments: StoreKind.allCases)
    func waitersAcquireInArrivalOrder(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "line")
      var held = try await store.take(key, as: .pod("holder", uid: "u0"))
      if kind == .threeServers {
        // A grant needs only two servers. One without the lock would grant it instead of queuing.
        let cluster = try #require(SharedServers.three)
        try await cluster.replicate(held, key, of: .pod("holder", uid: "u0"))
      }
      var waiters = ["a", "b", "c"].map { Waiter(id: "\($0)1") }
      for index in waiters.indices {
        waiters[index] = try await store.enqueue(key, waiters[index], expecting: index)
        if kind == .threeServers { try await replicate(waiters[index], key) }
      }
      let queued = try await store.inspect(key, deadline: later).waiters
      #expect(queued.map(\.pod) == ["a1", "b1", "c1"])

      var holder = Holder.pod("holder", uid: "u0")
      for index in waiters.indices {
        #expect(
          try await store.release(key, token: held.token, podUID: holder.podUID, deadline: later))
        // The lock is free, but only the first waiter may take it.
        let newcomer = try await store.acquire(
          key, as: .pod("new"), ttl: .seconds(300), deadline: later)
        #expect(newcomer.owner?.isWaiting == true)
        #expect(newcomer.owner?.record.holder?.pod == waiters[index].id)
        if index < 2 {
          let last = try await store.enqueue(key, waiters[2], expecting: 2 - index)
          #expect(last.arrival == waiters[2].arrival)
        }
        holder = .pod(waiters[index].id, uid: waiters[index].id)
        let result = try await store.acquire(
          key, as: holder, ttl: .seconds(300), waiter: waiters[index], deadline: later)
        let grant = try #require(result.grant)
        #expect(grant.fencingToken > held.fencingToken)
        held = grant
        if kind == .threeServers {
          // The third server may have missed the request and would keep the entry for a few seconds.
          #expect(try await servers(knowing: waiters[index], key) <= 1)
          try await store.leaveWaitQueue(key, waiters[index], deadline: later)
        }
      }
      try await waitUntil("the wait queue is empty") {
        try await store.inspect(key, deadline: later).waiters.isEmpty
      }
    }

    /// Copies a queue entry from a quorum to every server, as the waiter's next requests would.
    @Test(arguments: StoreKind.allCases)
    func aPlaceKeepsAFreeLockForTheWaiterWithItsID(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "reserved")
      let waiter = Waiter(id: "a1")
      let first = try await store.joinWaitQueue(key, waiter, as: .pod("job/a"), deadline: later)
      #expect(first.position.ahead == 0)
      #expect(first.isFree)
      let newcomer = try await store.acquire(
        key, as: .pod("new"), ttl: .seconds(300), deadline: later)
      #expect(newcomer.grant == nil)
      let sidecar = try await store.acquire(
        key, as: .pod("a", uid: "u1"), ttl: .seconds(300), waiter: waiter, deadline: later)
      #expect(sidecar.grant != nil)
      let next = try await store.joinWaitQueue(
        key, Waiter(id: "b1"), as: .pod("job/b"), deadline: later)
      #expect(!next.isFree)
    }

    private func replicate(_ waiter: Waiter, _ key: NamespacedKey) async throws {
      let store = try store(.threeServers)
      try await waitUntil("every server knows \(waiter.id)") {
        _ = try await store.enqueue(key, waiter)
        return try await servers(knowing: waiter, key) == 3
      }
    }

    private func servers(knowing waiter: Waiter, _ key: NamespacedKey) async throws -> Int {
      var count = 0
      for redis in try #require(SharedServers.three).direct {
        let rank = try await redis.command(
          "ZRANK", "_line/\(key.namespace)/arrivals/\(key.key)", waiter.id)
        if rank.integer != nil { count += 1 }
      }
      return count
    }

    @Test(arguments: StoreKind.allCases, ReleaseOrder.allCases)
    func aReleaseWakesTheFirstWaiter(kind: StoreKind, order: ReleaseOrder) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "wakeup-\(order)")
      let grant = try await store.take(key, as: .pod("holder", uid: "u0"))
      let waiter = try await store.enqueue(key, Waiter(id: "a1"), expecting: 0)
      try await expectWakeup(order, initialWakeups: kind == .etcd ? 1 : 0) {
        await store.watchWaitQueue(key, waiter, onWakeup: $0)
      } release: {
        _ = try await store.release(key, token: grant.token, podUID: "u0", deadline: later)
      }
    }

    @Test(arguments: [StoreKind.memory, .oneServer, .etcd])
    func aQueueEntryExpiresWithoutRenewal(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "silent")
      let grant = try await store.take(key, as: .pod("holder", uid: "u0"))
      let first = try await store.enqueue(key, Waiter(id: "a1"), expecting: 0)
      let lastSeen = time.now
      let second = try await store.enqueue(key, Waiter(id: "b1"), expecting: 1)
      try await store.leaveWaitQueue(key, first, deadline: later)
      _ = try await store.enqueue(key, second, expecting: 0)
      _ = try await store.release(key, token: grant.token, podUID: "u0", deadline: later)
      // An entry that is not renewed expires after a few seconds, and not earlier.
      try await waitUntil("a newcomer gets the lock") {
        try await Task.sleep(for: .milliseconds(250))
        return try await store.acquire(key, as: .pod("new"), ttl: .seconds(300), deadline: later)
          .grant
          != nil
      }
      #expect(time.now - lastSeen >= Waiter.lifetime - .seconds(1))
    }
  }
}

extension LockStore {
  /// Tries to acquire as a waiter, and expects the lock to be taken.
  func enqueue(
    _ key: NamespacedKey, _ waiter: Waiter, expecting ahead: Int? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> Waiter {
    let result = try await acquire(
      key, as: .pod(waiter.id, uid: waiter.id), ttl: .seconds(300), waiter: waiter,
      deadline: later)
    let position = try #require(result.owner?.position, sourceLocation: sourceLocation)
    if let ahead { #expect(position.ahead == ahead, sourceLocation: sourceLocation) }
    return Waiter(id: waiter.id, arrival: position.arrival)
  }
}
