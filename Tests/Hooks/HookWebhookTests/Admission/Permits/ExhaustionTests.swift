import Coordination
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

@Suite struct ExhaustionTests {
  /// The message is compared in full, because it must not contain a token.
  @Test func refusalShowsCountsAndTheOldestHeartbeat() async throws {
    let webhookFixture = PermitAdmissionFixture()
    try await webhookFixture.queue.occupy(length: 2)
    webhookFixture.time.advance(by: .seconds(42))
    let verdict = try await webhookFixture.create(Pods.permitPod())
    #expect(verdict.outcome == .exhausted && !verdict.outcome.isAllowed)
    #expect(verdict.response.patch == nil && verdict.claim == nil)
    let refusal = try #require(verdict.response.denial)
    #expect(refusal.code == 403)
    // Both have the same heartbeat time.
    let texts = (1...2).map {
      "no semaphore available: 2 of 2 permits are in use "
        + "(oldest renewal: Pod other-\($0) on node node-7, 42 s ago)"
    }
    #expect(texts.contains(refusal.message))
    try await webhookFixture.expectNoLock()
  }

  @Test func aHolderThatHasOnlyBeenAdmittedIsStarting() async throws {
    let webhookFixture = PermitAdmissionFixture()
    _ = try await webhookFixture.admit(Pods.permitPod(name: nil, length: "1"))
    let verdict = try await webhookFixture.create(Pods.permitPod(length: "1"))
    #expect(
      verdict.response.denial?.message
        == "no semaphore available: 1 of 1 permit is in use "
        + "(oldest renewal: Pod app-…, which is starting, 0 s ago)")
  }

  @Test func concurrentAdmissionsMatchThePermitCount() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let outcomes = try await withThrowingTaskGroup(of: AdmissionOutcome.self) { group in
      for number in 0..<50 {
        group.addTask {
          try await webhookFixture.create(Pods.permitPod(name: "app-\(number)", length: "20"))
            .outcome
        }
      }
      return try await group.reduce(into: []) { $0.append($1) }
    }
    #expect(outcomes.count { $0 == .granted } == 20)
    #expect(outcomes.count { $0 == .exhausted } == 30)
    let numbers = try await webhookFixture.queue.numbers()
    #expect(numbers.inFlight == 20 && numbers.free == 0)
  }

  @Test func aRefusedPodIsWarnedOfItsLengthAndChangesNothing() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.create(Pods.permitPod(name: "a", length: "3"))
    #expect(first.response.warnings == [])
    let refused = try await webhookFixture.create(Pods.permitPod(name: "b", length: "1"))
    #expect(refused.outcome == .exhausted)
    #expect(refused.response.warnings.first?.hasPrefix("length is 1, but other Pods use") == true)
    #expect(try await webhookFixture.queue.numbers().length == 3)
  }

  @Test func raisingTheLengthAdmitsAndLoweringItEvictsNoPod() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let others = try await webhookFixture.queue.occupy(length: 2)
    _ = try await webhookFixture.admit(Pods.permitPod(length: "3"))
    let lowered = try await webhookFixture.create(Pods.permitPod(length: "1"))
    #expect(lowered.response.denial?.message.contains("3 of 1 permit is in use") == true)
    #expect(try await webhookFixture.queue.inFlight().count == 3)
    for (index, token) in others.enumerated() {
      webhookFixture.queue.releaseOccupied(token, of: index + 1)
    }
    #expect(try await webhookFixture.create(Pods.permitPod(length: "1")).outcome == .exhausted)
    _ = try await webhookFixture.admit(Pods.permitPod(length: "2"))
  }
}
