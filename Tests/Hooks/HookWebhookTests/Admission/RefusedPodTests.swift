import Coordination
import Core
import JSON
import Kubernetes
import Logging
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission

/// A later admission step can refuse a Pod that has a claim, and the webhook is not told.
@Suite struct RefusedPodTests {
  private struct NoResponse: Error {}

  private let time = ManualTime(unixSeconds: Example.today, mode: .skipping())
  private let locks: ScriptedStore
  private let permits: PermitAdmissionFixture
  /// The number of lists of Pods.
  private let requests = Observed(0)

  init() {
    locks = ScriptedStore(time: time)
    permits = PermitAdmissionFixture(time: time)
  }

  /// - Parameter find: Returns the IDs that Pods have, given those that were asked for.
  private func hook(
    _ kind: ResourceKind, issuer: String = "here",
    find: @escaping @Sendable ([String]) async throws -> [String]
  ) -> PodAdmission {
    var hook = permits.hook
    if kind == .lock {
      hook = PodAdmission(
        identity: .exactlyOne(variant: nil), template: AdmissionFixture.template,
        claims: ClaimProvider(Hook(locks: locks, time: time), time: time))
    }
    hook.time = time
    hook.claimCollector = OrphanedClaimCollector(
      hook.claims, issuer: issuer,
      findPods: { _, ids, _ in
        requests.update { $0 += 1 }
        return Set(try await find(ids))
      }, didRelease: {}, time: time,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    return hook
  }

  private func create(
    _ hook: PodAdmission, name: String? = nil, policy: JSONValue = "deny", isDryRun: Bool = false,
    within timeLimit: Duration = .milliseconds(4500)
  ) async throws -> PodAdmission.Verdict {
    let pod =
      hook.claims.hook.store.resource == .lock
      ? Pods.pod(name: name, annotations: ["policy": policy])
      : Pods.permitPod(name: name, length: "1", annotations: ["policy": policy])
    let request = try Reviews.request(Reviews.creation(of: pod, ["dryRun": .bool(isDryRun)]))
    return await hook.review(request, deadline: time.now + timeLimit)
  }

  private func claims(_ hook: PodAdmission) async throws -> [Token?] {
    try await hook.claims.pendingClaims(Example.key, deadline: time.now + .seconds(1)).map(\.key)
  }

  @Test(arguments: [ResourceKind.lock, .permit], ["deny", "wait"] as [JSONValue])
  func everyRetryGetsTheClaim(kind: ResourceKind, policy: JSONValue) async throws {
    let hook = hook(kind) { _ in [] }
    var tokens: Set<Token?> = []
    for name in ["app-0", "app-0", nil, nil, "other"] {
      let verdict = try await create(hook, name: name, policy: policy)
      #expect(verdict.outcome == .granted)
      #expect(try await claims(hook) == [verdict.claim])
      tokens.insert(verdict.claim)
    }
    #expect(tokens.count == 5)
  }

  @Test(arguments: [ResourceKind.lock, .permit])
  func onlyANewClaimIsWaitedFor(kind: ResourceKind) async throws {
    let hook = hook(kind) { _ in [] }
    let start = time.now
    for name in ["a", "b"] { #expect(try await create(hook, name: name).outcome == .granted) }
    #expect(time.now == start + .seconds(2))
    time.advance(by: .seconds(3))
    #expect(try await create(hook).outcome == .granted)
    #expect(time.now == start + .seconds(5))
  }

  @Test(
    arguments: [
      ("other", 2000, 4500, 3000), ("refused", 0, 4500, 3250), ("refused", 0, 3200, 2500),
      ("refused", 0, 4000, 3250), ("refused", 4000, 4500, 4500),
    ] as [(String, Int, Int, Int)])
  func aRetryLetsOtherPodsGoFirstIfItHasTheTime(
    name: String, delay: Int, timeLimit: Int, grantedAt: Int
  ) async throws {
    let hook = hook(.lock) { _ in [] }
    let start = time.now
    time.advance(by: .milliseconds(500))
    _ = try await create(hook, name: "refused")
    time.advance(by: .milliseconds(delay))
    let verdict = try await create(hook, name: name, within: .milliseconds(timeLimit))
    #expect(verdict.outcome == .granted)
    #expect(time.now == start + .milliseconds(grantedAt))
  }

  @Test(arguments: [ResourceKind.lock, .permit])
  func aPodThatIsBeingCreatedKeepsItsClaim(kind: ResourceKind) async throws {
    let storedAt = time.now + .seconds(2)
    let hook = hook(kind) { time.now < storedAt ? [] : $0 }
    let first = try await create(hook)
    #expect(try await create(hook).response.denial != nil)
    #expect(try await claims(hook) == [first.claim])
    let count = requests.current
    #expect(try await create(hook).response.denial != nil)
    #expect(requests.current == count)
  }

  @Test(arguments: [ResourceKind.lock, .permit])
  func aClaimOfAnotherInstallationIsKept(kind: ResourceKind) async throws {
    let first = try await create(hook(kind, issuer: "elsewhere") { $0 })
    time.advance(by: .seconds(10))
    let local = hook(kind) { _ in [] }
    #expect(try await create(local).response.denial != nil)
    #expect(try await create(local, isDryRun: true).response.denial != nil)
    #expect(try await claims(local) == [first.claim])
    #expect(requests.current == 0)
  }

  /// As if the Pod were force-deleted, and its sidecar started all the same.
  @Test(arguments: [ResourceKind.lock, .permit])
  func aClaimThatIsBoundDuringTheCheckIsKept(kind: ResourceKind) async throws {
    let claim = Observed<Token?>(nil)
    let hook = hook(kind) { _ in
      let token = try #require(claim.current)
      let holder = Holder(pod: "app-0", podUID: "uid-0", since: Example.today)
      if kind == .lock {
        _ = try await locks.memory.renew(
          Example.key, .init(token: token), as: holder, ttl: .seconds(60), deadline: .zero)
      } else {
        _ = try await permits.queue.memory.renew(
          Example.key, token: token, as: holder, deadline: .zero)
      }
      return []
    }
    let first = try await create(hook)
    claim.update { $0 = first.claim }
    #expect(try await create(hook).response.denial?.message.contains("Pod app-0") == true)
  }

  @Test(arguments: [ResourceKind.lock, .permit])
  func aDryRunIsAdmittedAndReleasesNothing(kind: ResourceKind) async throws {
    let hook = hook(kind) { _ in [] }
    let first = try await create(hook)
    #expect(try await create(hook, isDryRun: true).outcome == .dryRun)
    #expect(try await claims(hook) == [first.claim])
  }

  @Test(arguments: [ResourceKind.lock, .permit])
  func aClaimThatKeepsNobodyOutCausesNoAPIRequest(kind: ResourceKind) async throws {
    let hook = hook(kind) { _ in [] }
    #expect(try await create(hook).outcome == .granted)
    time.advance(by: .seconds(121))
    #expect(try await create(hook).outcome == .granted)
    #expect(requests.current == 0)
  }

  @Test func aClaimIsKeptIfPodsCannotBeListed() async throws {
    let hook = hook(.lock) { _ in throw NoResponse() }
    let first = try await create(hook)
    time.advance(by: .seconds(10))
    #expect(try await create(hook).outcome == .taken)
    #expect(try await create(hook, policy: "wait").outcome == .waiting)
    #expect(try await claims(hook) == [first.claim])
  }

  @Test func aClaimIsKeptIfThereIsNoTimeToWait() async throws {
    let hook = hook(.lock) { _ in [] }
    let first = try await create(hook)
    #expect(try await create(hook, within: .milliseconds(2500)).outcome == .taken)
    #expect(try await claims(hook) == [first.claim])
    #expect(time.pauses == [])
  }

  @Test func aBoundLockCausesNoFurtherRequest() async throws {
    let holder = Holder(pod: "other", podUID: "other-uid", since: 0)
    _ = try await locks.memory.acquire(Example.key, as: holder, ttl: .seconds(60), deadline: .zero)
    #expect(try await create(hook(.lock) { _ in [] }).outcome == .taken)
    #expect(requests.current == 0)
    #expect(locks.calls == [.acquire])
  }
}
