import Coordination
import Core
import HookStatus
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite struct KeyRecordTests {
  private let time = ManualTime()
  private let key = Example.key

  /// Returns a store in which the Pod `a` holds the key, and its token.
  private func store(_ resource: ResourceKind, isBound: Bool) async throws -> (HookStore, Token) {
    let holder = Holder(pod: "a", podUID: isBound ? "uid-a" : nil, since: time.unixSeconds)
    let locks = MemoryLockStore(time: time)
    if resource == .lock {
      let result = try await locks.acquire(key, as: holder, ttl: .seconds(60), deadline: .zero)
      guard case .granted(let grant) = result else { throw CancellationError() }
      return (.locks(locks), grant.token)
    }
    let permits = MemorySemaphoreStore(staleAfter: .seconds(60), time: time)
    _ = try await permits.reconcile(key, length: 1, deadline: .zero)
    let token = try await permits.pop(
      key, length: 1, ahead: nil, as: holder, lifetime: .seconds(60), deadline: .zero)
    return (.semaphores(permits, locks: locks, history: PermitHistory()), try #require(token))
  }

  @Test(arguments: [ResourceKind.lock, .permit], [true, false])
  func locksAndPermitsReadAlikeUntilTheyExpire(resource: ResourceKind, isBound: Bool) async throws {
    let (store, token) = try await store(resource, isBound: isBound)
    let pod = try ManagedPod(WatchedPods.pod("a", claim: token))
    var record = try await store.read(key, allowsCached: false, time: time)
    #expect(record.role(of: pod) == (isBound ? .holder : .claimant))
    #expect(record.vacancies(now: time.unixSeconds) == 0)
    #expect(record.vacancies(now: time.unixSeconds + 11) == (isBound ? 0 : 1))
    time.advance(by: .seconds(61))
    record = try await store.read(key, allowsCached: false, time: time)
    #expect(record.role(of: pod) == .absent)
    #expect(record.vacancies(now: time.unixSeconds) == 1)
  }

  @Test(arguments: [ResourceKind.lock, .permit], [true, false])
  func aClaimIsNotReleasedOnceItIsBound(resource: ResourceKind, isBound: Bool) async throws {
    let (store, token) = try await store(resource, isBound: isBound)
    let claim = KeyRecord.Grant(token: token, holder: Holder(pod: "a", since: 0))
    #expect(try await store.release(claim, of: key, deadline: .zero) != isBound)
  }

  @Test func aPodMayBeInAWaitQueueThatIsTruncated() {
    #expect(KeyRecord(held: [], waiting: (0..<100).map(String.init)).role(ofUID: "x") == .waiter)
  }
}
