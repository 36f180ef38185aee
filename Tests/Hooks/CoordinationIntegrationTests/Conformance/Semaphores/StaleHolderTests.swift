import Coordination
import PodContract
import Testing

extension StoreContractTests {
  /// Holders that have stopped sending heartbeats.
  @Suite(.sharedSemaphoreServers) struct StaleHolderTests {
    private let holder = Holder.pod("a", uid: "u1")
    private let next = Holder.pod("b", uid: "u2")

    @Test(arguments: SemaphoreKind.allCases)
    func reconcilingReclaimsAStaleHolder(kind: SemaphoreKind) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "silent")
      let token = try await store.permit(key, of: 2, as: holder)
      try await subject.advanceTime(store.staleAfter * 0.5, key)
      let other = try await store.permit(key, of: 2, as: next)
      try await subject.advanceTime(store.staleAfter * 0.6, key)
      let before = try await store.counts(key)
      #expect(before.numbers == [2, 0, 2])
      #expect(before.stale == 1)
      #expect(before.oldest?.token == token)
      #expect(try await store.acquire(key, 2) == nil)

      let reconciled = try await store.reconcile(key, 2)
      #expect(reconciled.numbers == [2, 1, 1])
      #expect(reconciled.stale == 0 && reconciled.reclaimed == 1)
      #expect(reconciled.oldest?.token == other)
      #expect(try await !store.isInFlight(key, token))
      #expect(try await store.reconcile(key, 2).reclaimed == 1)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aHeartbeatBeforeReconcilingKeepsThePermit(kind: SemaphoreKind) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "saved")
      let token = try await store.permit(key, of: 1, as: holder)
      for _ in 0..<3 {
        try await subject.advanceTime(store.staleAfter * 0.7, key)
        #expect(try await store.renew(key, token, as: holder) == .alive)
        #expect(try await store.reconcile(key, 1).reclaimed == 0)
      }
      try await subject.advanceTime(store.staleAfter * 1.5, key)
      #expect(try await store.counts(key).stale == 1)
      #expect(try await store.renew(key, token, as: holder) == .alive)
      #expect(try await store.reconcile(key, 1).numbers == [1, 0, 1])
    }

    @Test(arguments: SemaphoreKind.allCases)
    func anUnboundClaimIsReclaimedAfterItsLifetime(kind: SemaphoreKind) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "claim")
      _ = try await store.reconcile(key, 2)
      let claim = try await store.acquire(key, 2, lifetime: store.staleAfter * 0.5)
      let bound = try await store.acquire(key, 2, lifetime: store.staleAfter * 0.5)
      let token = try #require(bound)
      #expect(try await store.renew(key, token, as: holder) == .alive)
      try await subject.advanceTime(store.staleAfter * 0.3, key)
      #expect(try await store.reconcile(key, 2).reclaimed == 0)
      try await subject.advanceTime(store.staleAfter * 0.3, key)
      #expect(try await store.reconcile(key, 2).numbers == [2, 1, 1])
      #expect(try await store.renew(key, try #require(claim), as: .pod("a")).isLost)
      #expect(try await store.renew(key, token, as: holder) == .alive)
      // The lifetime is capped at `staleAfter`.
      _ = try await store.acquire(key, 2, lifetime: store.staleAfter * 9)
      try await subject.advanceTime(store.staleAfter * 1.1, key)
      #expect(try await store.reconcile(key, 2).numbers == [2, 2, 0])
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aPermitTakenWithAUIDOutlivesItsLifetimeAfterAHeartbeat(kind: SemaphoreKind) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "outlives")
      _ = try await store.reconcile(key, 1)
      let token = try #require(
        try await store.acquire(key, 1, as: holder, lifetime: store.staleAfter * 0.2))
      #expect(try await store.renew(key, token, as: holder) == .alive)
      try await subject.advanceTime(store.staleAfter * 0.5, key)
      #expect(try await store.reconcile(key, 1).numbers == [1, 0, 1])
      #expect(try await store.renew(key, token, as: holder) == .alive)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aReclaimedHolderGetsItsOverLengthTimeOnce(
      kind: SemaphoreKind
    ) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "lost")
      let token = try await store.permit(key, of: 1, as: holder)
      try await subject.advanceTime(store.staleAfter * 1.1, key)
      let retaken = try await store.permit(key, of: 1, as: next)
      try await subject.advanceTime(store.staleAfter * 0.5, key)
      let overLength = try #require(try await store.renew(key, token, as: holder).overLength)
      #expect(overLength >= store.staleAfter * 0.5 && overLength < store.staleAfter)
      let counts = try await store.counts(key)
      #expect(counts.numbers == [1, 0, 1])
      #expect(counts.lost == 1)
      #expect(counts.overLength >= overLength - .milliseconds(1) && counts.overLength <= overLength)
      for _ in 0..<2 {
        #expect(try await store.renew(key, token, as: holder) == .lost(overLength: .zero))
        #expect(try await !store.release(key, token, "u1"))
      }
      #expect(try await store.counts(key).lost == 1)
      #expect(try await store.counts(key).overLength == counts.overLength)
      #expect(try await store.renew(key, retaken, as: next) == .alive)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func overLengthIsZeroIfTheSlotWasNotRetaken(kind: SemaphoreKind) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "not-retaken")
      let first = try await store.permit(key, of: 3, as: holder)
      try await subject.advanceTime(store.staleAfter * 1.1, key)
      // Other permits were free the whole time.
      _ = try await store.reconcile(key, 3)
      let second = try await store.permit(key, of: 3, as: next)
      try await subject.advanceTime(store.staleAfter * 0.5, key)
      #expect(try await store.renew(key, first, as: holder) == .lost(overLength: .zero))
      #expect(try await store.counts(key).lost == 1)
      #expect(try await store.counts(key).overLength == .zero)
      #expect(try await store.isInFlight(key, second))
      // The holder can acquire a new permit.
      #expect(try await store.acquire(key, 3, as: holder) != nil)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aRetakenSlotIsAttributedToTheOldestReclaimedHolder(kind: SemaphoreKind) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "two-dead")
      var tokens: [Token] = []
      for pod in 0..<3 {
        tokens.append(try await store.permit(key, of: 3, as: .pod("p\(pod)", uid: "p\(pod)")))
        try await subject.advanceTime(store.staleAfter * 0.4, key)
      }
      #expect(try await store.reconcile(key, 3).reclaimed == 1)
      #expect(try await store.renew(key, tokens[2], as: .pod("p2", uid: "p2")) == .alive)
      try await subject.advanceTime(store.staleAfter * 0.4, key)
      #expect(try await store.reconcile(key, 3).reclaimed == 2)
      // With one live and one new holder, only one of the two reclaimed slots is retaken.
      #expect(try await store.acquire(key, 3, as: next) != nil)
      try await subject.advanceTime(store.staleAfter * 0.1, key)
      let overLength = try await store.renew(key, tokens[0], as: .pod("p0", uid: "p0"))
        .overLength
      #expect(try #require(overLength) >= store.staleAfter * 0.1)
      let other = try await store.renew(key, tokens[1], as: .pod("p1", uid: "p1"))
      #expect(other == .lost(overLength: .zero))
      #expect(try await store.renew(key, tokens[2], as: .pod("p2", uid: "p2")) == .alive)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aReclaimedHolderThatEndsBeforeItsNextHeartbeatIsCountedToo(
      kind: SemaphoreKind
    ) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "ended")
      let token = try await store.permit(key, of: 1, as: holder)
      try await subject.advanceTime(store.staleAfter * 1.1, key)
      let retaken = try await store.permit(key, of: 1, as: next)
      try await subject.advanceTime(store.staleAfter * 0.5, key)
      // A release without a Pod UID is only cleanup, and is not counted.
      #expect(try await !store.release(key, token))
      #expect(try await store.counts(key).lost == 0)
      #expect(try await !store.release(key, token, "u1"))
      #expect(try await store.counts(key).lost == 1)
      #expect(try await store.counts(key).overLength >= store.staleAfter * 0.5 - .milliseconds(1))
      #expect(try await store.isInFlight(key, retaken))
      #expect(try await store.counts(key).numbers == [1, 0, 1])
    }
  }
}
