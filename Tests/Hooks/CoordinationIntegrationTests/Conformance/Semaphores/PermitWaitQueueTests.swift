import Coordination
import PodContract
import Testing

extension StoreContractTests {
  @Suite(.sharedSemaphoreServers) struct PermitWaitQueueTests {
    @Test(arguments: SemaphoreKind.allCases)
    func freePermitsAreReservedForWaiters(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "line")
      let tokens = [
        try await store.permit(key, of: 2, as: .pod("x", uid: "x")),
        try await store.permit(key, of: 2, as: .pod("y", uid: "y")),
      ]
      let first = try await store.join(key, "a1", expecting: 0)
      _ = try await store.join(key, "b1", expecting: 1)
      #expect(try await store.counts(key).waiting == 2)
      #expect(try await store.waiters(key, deadline: later).map(\.pod) == ["a1", "b1"])

      #expect(try await store.release(key, tokens[0], "x"))
      #expect(try await store.acquire(key, 2) == nil)
      #expect(try await store.acquire(key, 2, ahead: 1, as: .pod("b1", uid: "b1")) == nil)
      #expect(try await store.acquire(key, 2, ahead: 0, as: .pod("a1", uid: "a1")) != nil)
      try await store.leaveWaitQueue(key, first, deadline: later)
      _ = try await store.join(key, "b1", expecting: 0)

      // Free permits beyond the number of waiters are available to other callers.
      _ = try await store.reconcile(key, 4)
      #expect(try await store.acquire(key, 4) != nil)
      #expect(try await store.acquire(key, 4) == nil)
      #expect(try await store.acquire(key, 4, ahead: 0) != nil)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func anEarlierArrivalMovesAPlaceForward(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "forward")
      _ = try await store.join(key, "a1", expecting: 0)
      _ = try await store.join(key, "b1", expecting: 1)
      _ = try await store.joinWaitQueue(
        key, Waiter(id: "b1", arrival: 1), as: .pod("b1", uid: "b1"), deadline: later)
      #expect(try await store.waiters(key, deadline: later).map(\.pod) == ["b1", "a1"])
    }

    @Test(arguments: SemaphoreKind.allCases, ReleaseOrder.allCases)
    func aFreePermitWakesAWaiter(kind: SemaphoreKind, order: ReleaseOrder) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "wakeup-\(order)")
      let token = try await store.permit(key, of: 1, as: .pod("x", uid: "x"))
      let waiter = try await store.join(key, "a1", expecting: 0)
      try await expectWakeup(order, initialWakeups: 0) {
        await store.watchWaitQueue(key, waiter, onWakeup: $0)
      } release: {
        let isReleased = try await store.release(key, token, "x")
        #expect(isReleased)
      }
    }
  }
}

extension SemaphoreStore {
  fileprivate func join(
    _ key: NamespacedKey, _ id: String, expecting ahead: Int,
    sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> Waiter {
    let position = try await joinWaitQueue(
      key, Waiter(id: id), as: .pod(id, uid: id), deadline: later
    ).position
    #expect(position.ahead == ahead, sourceLocation: sourceLocation)
    return Waiter(id: id, arrival: position.arrival)
  }
}
