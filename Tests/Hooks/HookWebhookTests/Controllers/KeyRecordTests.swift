import Coordination
import Core
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookController
@testable import HookFacts

@Suite struct KeyRecordTests {
  private let time = ManualTime()
  private let key = Example.key

  /// Returns a store in which the Pod `a` holds the key, and its token.
  private func store(_ resource: ResourceKind, isBound: Bool) async throws -> (any KeyStore, Token)
  {
    let holder = Holder(pod: "a", podUID: isBound ? "uid-a" : nil, since: time.unixSeconds)
    let store: any KeyStore =
      resource == .lock
      ? Locks(MemoryLockStore(time: time), time: time)
      : Semaphores(MemorySemaphoreStore(staleAfter: .seconds(60), time: time), time: time)
    let terms = ClaimTerms(lifetime: .seconds(60), expiration: .seconds(10))
    let result = try await store.acquire(
      key, length: 1, as: holder, terms, deadline: time.now + .seconds(1))
    guard case .granted(let token, _) = result else { throw UnexpectedStoreResult() }
    return (store, token)
  }

  @Test(arguments: [ResourceKind.lock, .permit], [true, false])
  func locksAndPermitsReadAlikeUntilTheyExpire(resource: ResourceKind, isBound: Bool) async throws {
    let (store, token) = try await store(resource, isBound: isBound)
    let pod = try ManagedPod(WatchedPods.pod("a", claim: token))
    var record = try await store.read(key, .current, deadline: .zero)
    #expect(record.role(of: pod) == (isBound ? .holder : .claimant))
    #expect(record.vacancies(beside: [], now: time.unixSeconds) == 0)
    #expect(record.vacancies(beside: [], now: time.unixSeconds + 4) == (isBound ? 0 : 1))
    #expect(record.vacancies(beside: [pod], now: time.unixSeconds + 4) == 0)
    time.advance(by: .seconds(61))
    record = try await store.read(key, .current, deadline: .zero)
    #expect(record.role(of: pod) == .absent)
    #expect(record.vacancies(beside: [], now: time.unixSeconds) == 1)
  }

  @Test func aPodMayBeInAWaitQueueThatIsTruncated() {
    #expect(KeyRecord(held: [], waiting: (0..<100).map(String.init)).role(ofUID: "x") == .waiter)
  }
}
