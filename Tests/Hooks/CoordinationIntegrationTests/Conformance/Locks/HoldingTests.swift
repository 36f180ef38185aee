import Coordination
import Core
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedServers) struct HoldingTests {
    @Test(arguments: StoreKind.allCases)
    func aFreeLockIsGrantedAndThenTaken(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "granted")
      let before = time.now
      let grant = try await store.take(key, as: .pod("a", uid: "u1"), ttl: .seconds(300))
      #expect(kind.countsFencingTokens ? grant.fencingToken == 1 : grant.fencingToken > 0)
      #expect(grant.validUntil > before + .seconds(290))
      #expect(grant.validUntil <= time.now + .seconds(300))

      let second = try await store.acquire(
        key, as: .pod("b"), ttl: .seconds(300), deadline: later)
      let owner = try #require(second.owner)
      #expect(owner.record == LockRecord(token: grant.token, holder: .pod("a", uid: "u1")))
      let timeLeft = try #require(owner.timeLeft)
      #expect(timeLeft > .zero && timeLeft <= .seconds(300))
    }

    @Test(arguments: StoreKind.allCases)
    func firstSidecarWithTheTokenBindsTheClaim(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "bound")
      let claim = try await store.take(key, as: .pod("a"))
      // The sidecar knows only the token and gets the fencing token from the store.
      let bound = try await store.renew(key, claim.token, as: .pod("a", uid: "u1")).grant
      #expect(bound?.token == claim.token)
      #expect(bound?.fencingToken == claim.fencingToken)

      // The first refusal can make a store forget what it has cached about the lock.
      for _ in 0..<2 {
        let copy = try await store.renew(key, claim.token, as: .pod("copy", uid: "u2"))
        #expect(copy.owner?.record.holder == .pod("a", uid: "u1"))
      }
      let withoutUID = try await store.renew(key, claim.token, as: .pod("nobody"))
      #expect(withoutUID.owner?.record.holder == .pod("a", uid: "u1"))
      let again = try await store.renew(key, claim.token, as: .pod("a", uid: "u1"))
      #expect(again.grant?.fencingToken == claim.fencingToken)
    }

    /// The webhook keeps its notices so.
    @Test(arguments: StoreKind.allCases)
    func aClaimCanBeRenewedWithoutBindingIt(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "renewed-claim")
      let claim = try await store.take(key, as: .pod("a"), ttl: .seconds(100))
      for _ in 0..<2 {
        let next = try await store.renew(key, claim.token, as: .pod("a"), ttl: .seconds(500))
        #expect(next.grant?.token == claim.token)
      }
      let owner = try #require(try await store.inspect(key, deadline: later).owner)
      #expect(try #require(owner.timeLeft) > .seconds(300))
      #expect(try await store.release(key, token: claim.token, podUID: nil, deadline: later))
    }

    @Test(arguments: StoreKind.allCases)
    func aLockTakenWithAUIDIsBoundAtOnce(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "bound-at-once")
      let grant = try await store.take(key, as: .pod("a", uid: "u1"))
      #expect(try await store.renew(key, grant.token, as: .pod("b", uid: "u2")).isNotHeld)
      #expect(try await !store.release(key, token: grant.token, podUID: nil, deadline: later))
      #expect(try await store.isHeld(key, by: grant.token))
    }

    @Test(arguments: StoreKind.allCases)
    func extendingRenewsTheTTLAndKeepsTheFencingToken(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "extended")
      let grant = try await store.take(key, as: .pod("a", uid: "u1"), ttl: .seconds(100))
      let next = try await store.renew(
        key, grant.token, as: .pod("a", uid: "u1"), knowing: grant.fencingToken, ttl: .seconds(500))
      #expect(next.grant?.fencingToken == grant.fencingToken)
      #expect(try #require(next.grant).validUntil > grant.validUntil + .seconds(300))
      let owner = try await store.inspect(key, deadline: later).owner
      #expect(try #require(owner?.timeLeft) > .seconds(300))
    }

    @Test(arguments: StoreKind.allCases)
    func onlyItsTokenExtendsALock(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "other-token")
      let free = try await store.renew(key, .random(), as: .pod("a", uid: "u1"))
      #expect(free.isNotHeld && free.owner == nil)
      // The failed extension changed nothing.
      let grant = try await store.take(key, as: .pod("a", uid: "u1"))
      let other = try await store.renew(key, .random(), as: .pod("a", uid: "u1"))
      #expect(other.owner?.record.token == grant.token)
      #expect(try await store.isHeld(key, by: grant.token))
    }

    @Test(arguments: StoreKind.allCases)
    func aLockDoesNotExpireBeforeItsGrantEnds(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "expires")
      let first = try await store.take(key, as: .pod("a", uid: "u1"))
      // Only this step runs under the short grant. If that ends first, the call fails or finds the
      // lock free.
      let shortened = try await eventually("the grant is shortened") {
        try? await store.renew(key, first.token, as: .pod("a", uid: "u1"), ttl: .seconds(1))
      }
      var second: LockGrant?
      while second == nil {
        let acquisition = try await store.acquire(
          key, as: .pod("b", uid: "u2"), ttl: .seconds(300), deadline: later)
        if let grant = acquisition.grant {
          if let short = shortened.grant { #expect(time.now >= short.validUntil) }
          second = grant
        } else {
          try await Task.sleep(for: .milliseconds(50))
        }
      }
      // Failed attempts also increment the counters, while the servers expire the lock one by one.
      #expect(try #require(second).fencingToken > first.fencingToken)
      // The first holder can no longer do anything.
      let late = try await store.renew(key, first.token, as: .pod("a", uid: "u1"))
      #expect(late.owner?.record.holder?.pod == "b")
      // One server may still have the first token. The second holder is unaffected.
      _ = try await store.release(key, token: first.token, podUID: "u1", deadline: later)
      #expect(try await store.isHeld(key, by: #require(second).token))
    }
  }
}
