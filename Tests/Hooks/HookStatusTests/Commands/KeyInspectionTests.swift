import Coordination
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookCommands
@testable import HookStatus
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct KeyInspectionTests {
  private static let kinds = [ResourceKind.lock, .permit]

  private let time = ManualTime()
  private let locks: ScriptedStore
  private let permits: ScriptedQueue
  private let key = Example.key

  init() {
    locks = ScriptedStore(time: time)
    permits = ScriptedQueue(time: time)
  }

  private func store(_ kind: ResourceKind) -> any KeyStore {
    kind == .lock ? Locks(locks, time: time) : Semaphores(permits, time: time)
  }

  private func inspection(_ kind: ResourceKind) -> KeyInspection {
    KeyInspection(store: store(kind), time: time)
  }

  @discardableResult
  private func hold(
    _ kind: ResourceKind, _ key: NamespacedKey = Example.key, pod: String = "a", uid: String? = nil,
    isGenerated: Bool = false
  ) async throws -> Token {
    let holder = Holder(pod: pod, isGeneratedName: isGenerated, podUID: uid, since: 0)
    let terms = ClaimTerms(lifetime: .seconds(120), expiration: .seconds(10))
    let result = try await store(kind).acquire(
      key, length: 5, as: holder, terms, deadline: time.now + .seconds(1))
    guard case .granted(let token, _) = result else { throw UnexpectedStoreResult() }
    return token
  }

  private func tokens(_ kind: ResourceKind) async throws -> [Token] {
    try await inspection(kind).report(key).record.grants.map(\.token)
  }

  // MARK: - status

  @Test(arguments: kinds)
  func showsAllKeysThatAreInUse(kind: ResourceKind) async throws {
    let other = NamespacedKey(namespace: "demo", key: "a")
    try await hold(kind)
    try await hold(kind, other)
    let reports = try await inspection(kind).run { try await $0.status(.all).reports }
    #expect(reports.map(\.key) == [other, key])
    #expect(reports.map(\.record.grantCount) == [1, 1])
  }

  @Test(arguments: kinds)
  func showsAnUnusedKeyIfNamed(kind: ResourceKind) async throws {
    let reports = try await inspection(kind).status(.one(key)).reports
    #expect(reports.map(\.record.grantCount) == [0])
    #expect(!permits.calls.contains(.reconcile))
  }

  @Test func theOldestRenewalComesFirst() async throws {
    let first = try await hold(.permit)
    time.advance(by: .seconds(10))
    let second = try await hold(.permit, pod: "b")
    let grants = try await inspection(.permit).report(key).record.grants
    #expect(grants.map(\.token) == [first, second])
    #expect(grants.map(\.renewalAge) == [.seconds(10), .zero])
  }

  // MARK: - release

  @Test(arguments: kinds, [nil, "uid"])
  func releasesTheNamedTokenOfAnyHolder(kind: ResourceKind, uid: String?) async throws {
    let token = try await hold(kind, uid: uid)
    #expect(try await inspection(kind).release(key, token: token)?.token == token)
    #expect(try await tokens(kind) == [])
    #expect(try await inspection(kind).release(key, token: token) == nil)
  }

  /// The grant can also have passed to another Pod since `status` showed it.
  @Test(arguments: kinds)
  func anotherTokenOrKeyReleasesNothing(kind: ResourceKind) async throws {
    let token = try await hold(kind)
    let other = NamespacedKey(namespace: "demo", key: "other")
    #expect(try await inspection(kind).release(key, token: Token("x")) == nil)
    #expect(try await inspection(kind).release(other, token: token) == nil)
    #expect(try await tokens(kind) == [token])
  }

  /// A claim that is taken over between the read and the release still has the named token.
  @Test(arguments: kinds)
  func releasesAClaimThatIsBoundMeanwhile(kind: ResourceKind) async throws {
    let token = try await hold(kind)
    let holder = Holder(pod: "a", podUID: "uid", since: 0)
    locks.hold(.release)
    permits.hold(.release)
    async let release = inspection(kind).release(key, token: token)
    if kind == .lock {
      await locks.called(.release)
      _ = try await locks.memory.renew(
        key, .init(token: token), as: holder, ttl: .seconds(30), deadline: .zero)
    } else {
      await permits.called(.release)
      _ = try await permits.memory.renew(key, token: token, as: holder, deadline: .zero)
    }
    locks.unblock()
    permits.unblock()
    let released = try await release
    #expect(released?.holder == holder)
    #expect(try await tokens(kind) == [])
  }

  @Test func releasesOnlyTheNamedPodsPermits() async throws {
    let mine = [try await hold(.permit, uid: "1"), try await hold(.permit, uid: "2")]
    let others = [
      try await hold(.permit, pod: "ab", uid: "3"), try await hold(.permit, pod: "A", uid: "4"),
    ]
    let releases = try await inspection(.permit).release(key, pod: "a")
    #expect(Set(releases.map(\.token)) == Set(mine))
    #expect(Set(try await tokens(.permit)) == Set(others))
    #expect(try await inspection(.permit).release(key, pod: "a").isEmpty)
  }

  /// A Pod without a name yet is selected by the name that `status` shows.
  @Test func anUnnamedPodIsSelectedByItsDisplayName() async throws {
    let token = try await hold(.permit, pod: "app-", isGenerated: true)
    #expect(try await inspection(.permit).release(key, pod: "app-").isEmpty)
    #expect(try await inspection(.permit).release(key, pod: "app-…").map(\.token) == [token])
  }

  // MARK: - Errors

  @Test(arguments: kinds, [false, true])
  func anUnavailableStoreHasAReadableError(kind: ResourceKind, listsAll: Bool) async throws {
    locks.fail(listsAll ? .keys : .inspect)
    permits.fail(listsAll ? .keys : .permits)
    let error = await #expect(throws: FatalError.self) {
      try await inspection(kind).run { [key] inspection in
        _ = try await inspection.status(listsAll ? .all : .one(key))
      }
    }
    #expect(error?.message.contains("redis-1:6379: connection refused") == true)
  }
}
