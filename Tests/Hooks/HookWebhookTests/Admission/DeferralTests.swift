import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import HookFacts

@Suite("Admission: workloads that still have unguarded Pods")
struct DeferralTests {
  private static let pod = Pods.pod(owner: "web-1")

  private func fixture(_ hasUnguardedPods: @escaping @Sendable () throws -> Bool)
    -> AdmissionFixture
  {
    var fixture = AdmissionFixture()
    fixture.hook.searches = .init(
      unguardedPods: { _, _ in .init(count: try hasUnguardedPods() ? 1 : 0) },
      replicas: { _, _, _ in [:] })
    return fixture
  }

  private func condition(of admitted: Admitted, _ fixture: AdmissionFixture) -> String? {
    admitted.pod["metadata"]?["labels"]?[fixture.identity.conditionLabel]?.string
  }

  @Test func podIsDeferredWithoutAClaimAlthoughItsPolicyIsDeny() async throws {
    let fixture = fixture { true }
    let admitted = try await fixture.admit(Self.pod)
    #expect(admitted.verdict.outcome == .waiting)
    #expect(condition(of: admitted, fixture) == "deferred")
    #expect(fixture.store.calls == [])
  }

  @Test func podIsDeferredIfTheOthersCannotBeListed() async throws {
    let fixture = fixture { throw CancellationError() }
    #expect(condition(of: try await fixture.admit(Self.pod), fixture) == "deferred")
  }

  @Test func podOfAGuardedWorkloadGetsItsClaim() async throws {
    let fixture = fixture { false }
    let admitted = try await fixture.admit(Self.pod)
    #expect(admitted.verdict.outcome == .granted)
    #expect(condition(of: admitted, fixture) == nil)
  }

  /// The workload with a Pod that lacks the key, if that is known, and whether the new Pod waits.
  @Test(
    arguments: [("StatefulSet/db", true), ("Deployment/web", false), (nil, true)]
      as [(String?, Bool)])
  func podIsDeferredBesideAnotherWorkloadsUnguardedPod(holder: String?, isDeferred: Bool)
    async throws
  {
    var fixture = fixture { false }
    fixture.hook.unguardedHolders = { key in
      holder.map { UnguardedHolders(counts: [WorkloadReference($0, in: key.namespace): 1]) }
    }
    let admitted = try await fixture.admit(Self.pod)
    #expect(condition(of: admitted, fixture) == (isDeferred ? "deferred" : nil))
    #expect(fixture.store.calls.isEmpty == isDeferred)
  }

  @Test func labelThatAnotherWebhookHasRemovedIsSetAgain() async throws {
    let fixture = fixture { true }
    var changed = try await fixture.admit(Self.pod).pod
    changed["metadata"]?["labels"]?[fixture.identity.conditionLabel] = nil
    #expect(condition(of: try await fixture.admit(changed), fixture) == "deferred")
  }

  @Test(arguments: [
    ("ReplicaSet/web-5d4f", "ReplicaSet/web-77c9", true),
    ("ReplicaSet/web-5d4f", "ReplicaSet/web-canary-5d4f", false),
    ("StatefulSet/db-a", "StatefulSet/db-b", false),
    ("Job/shard-1", "Job/shard-2", false),
  ])
  func revisionsShareAWorkload(left: String, right: String, isSame: Bool) {
    let workloads = Set([left, right].map { WorkloadReference($0, in: "demo").workload })
    #expect((workloads.count == 1) == isSame)
  }
}
