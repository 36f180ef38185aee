import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission

@Suite struct PermitDryRunTests {
  private static let dry: [String: JSONValue] = ["dryRun": true]
  private static let placeholder = Token(String(repeating: "0", count: 32))

  private func text(_ pod: JSONValue) -> String { String(decoding: pod.encoded, as: UTF8.self) }

  @Test func patchMatchesTheRealRequestExceptForTheToken() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let pod = Pods.permitPod(
      annotations: ["fencing-token": "3"], labels: ["sidecar.istio.io/inject": "true"])
    let dryRunResult = try await webhookFixture.admit(pod, Self.dry)
    #expect(dryRunResult.verdict.outcome == .dryRun && dryRunResult.verdict.claim == nil)
    #expect(dryRunResult.token == Self.placeholder)
    let real = try await webhookFixture.admit(pod)
    let expected = text(dryRunResult.pod)
      .replacing(dryRunResult.token.text, with: real.token.text)
      .replacing(dryRunResult.token.publicID, with: real.token.publicID)
    #expect(try real.pod.differences(from: JSONValue(parsing: expected)) == [])
  }

  @Test func onlyReadsTheCounts() async throws {
    let webhookFixture = PermitAdmissionFixture()
    _ = try await webhookFixture.admit(Pods.permitPod(), Self.dry)
    #expect(Set(webhookFixture.queue.calls) == [.counts])
    #expect(webhookFixture.locks.calls == [])
    let numbers = try await webhookFixture.queue.numbers()
    #expect(numbers.length == nil && numbers.free == 0 && numbers.inFlight == 0)
  }

  @Test func exhaustedSemaphoreIsAlsoDenied() async throws {
    let webhookFixture = PermitAdmissionFixture()
    _ = try await webhookFixture.admit(Pods.permitPod(length: "1"))
    let dry = try await webhookFixture.create(Pods.permitPod(length: "1"), Self.dry)
    let real = try await webhookFixture.create(Pods.permitPod(length: "1"))
    #expect(dry.outcome == .exhausted && dry.response.denial == real.response.denial)
  }

  /// A permit that the real request would reclaim counts as free.
  @Test func aPermitOfAStaleHolderCountsAsFree() async throws {
    let webhookFixture = PermitAdmissionFixture()
    try await webhookFixture.queue.occupy(length: 2)
    webhookFixture.time.advance(by: .seconds(121))
    let admitted = try await webhookFixture.admit(Pods.permitPod(), Self.dry)
    #expect(admitted.verdict.outcome == .dryRun)
    #expect(try await webhookFixture.queue.numbers().inFlight == 2)
  }

  @Test func unavailableStoreAlsoFailsADryRun() async throws {
    let webhookFixture = PermitAdmissionFixture()
    webhookFixture.queue.fail(.counts)
    let verdict = try await webhookFixture.create(Pods.permitPod(), Self.dry)
    #expect(verdict.outcome == .storeUnavailable && verdict.response.denial?.code == 500)
  }
}
