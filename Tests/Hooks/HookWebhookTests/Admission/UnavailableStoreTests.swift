import Coordination
import JSON
import Kubernetes
import PodInjection
import Testing

@testable import HookTestSupport
@testable import HookAdmission

/// The webhook fails closed when the store is unavailable.
@Suite struct UnavailableStoreTests {
  private func expectFailure(_ verdict: PodAdmission.Verdict) throws {
    #expect(verdict.outcome == .storeUnavailable && !verdict.outcome.isAllowed)
    let refusal = try #require(verdict.response.denial)
    #expect(refusal.code == 500)
    #expect(refusal.message.contains("2 of 3 members of the store must respond"))
    #expect(refusal.message.contains("redis-1:6379: connection refused"))
    #expect(refusal.message.contains("redis-2:6379: no answer within 500ms"))
    #expect(verdict.response.patch == nil && verdict.claim == nil)
  }

  @Test(arguments: ["deny", "wait"])
  func refusesAndNamesTheMembers(policy: String) async throws {
    let webhookFixture = AdmissionFixture()
    webhookFixture.store.fail(.acquire)
    let verdict = try await webhookFixture.create(
      Pods.pod(annotations: ["policy": .string(policy)]))
    try expectFailure(verdict)
    #expect(verdict.key == Example.key && verdict.pod == "app-0")
    #expect(try await webhookFixture.store.owner(Example.key) == nil)
  }

  @Test func responseIsADenyingAdmissionReview() async throws {
    let webhookFixture = AdmissionFixture()
    webhookFixture.store.fail(.acquire)
    let bytes = try await webhookFixture.create(Pods.pod()).response.encoded(uid: "u-1")
    let response = try JSONValue(parsing: bytes)["response"]
    #expect(response?["allowed"] == false && response?["uid"] == "u-1")
    #expect(response?["status"]?["code"] == 500)
    #expect(response?["patch"] == nil)
  }

  @Test func dryRunAlsoFails() async throws {
    let webhookFixture = AdmissionFixture()
    webhookFixture.store.fail(.inspect)
    try expectFailure(try await webhookFixture.create(Pods.pod(), ["dryRun": true]))
  }

  /// A reinvocation that cannot be verified is refused.
  @Test func reinvocationAlsoFails() async throws {
    let webhookFixture = AdmissionFixture()
    let admitted = try await webhookFixture.admit(Pods.pod())
    webhookFixture.store.fail(.inspect)
    try expectFailure(try await webhookFixture.create(admitted.pod))
  }

  @Test func podIsAdmittedAfterTheStoreRecovers() async throws {
    let webhookFixture = AdmissionFixture()
    webhookFixture.store.fail(.acquire)
    _ = try await webhookFixture.create(Pods.pod())
    webhookFixture.store.recover()
    #expect(try await webhookFixture.create(Pods.pod()).outcome == .granted)
  }

  /// A Pod that turns out to be unreadable after the lock was taken must not keep it.
  @Test func unreadablePodLeaksNoClaim() async throws {
    let webhookFixture = AdmissionFixture()
    let verdict = try await webhookFixture.createUnreadable(Pods.pod())
    #expect(verdict.outcome == .ambiguous && verdict.response.denial?.code == 403)
    #expect(
      verdict.response.denial?.message.contains("terminationGracePeriodSeconds") == true)
    #expect(webhookFixture.store.calls == [.acquire, .releaseInBackground])
    #expect(try await webhookFixture.store.owner(Example.key) == nil)
  }
}
