import Coordination
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

@Suite struct TakenLockTests {
  /// The message is compared in full, because it must not contain the token.
  @Test func refusalShowsHolderAgeAndTimeLeft() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    let verdict = try await webhookFixture.create(Pods.pod())
    #expect(verdict.outcome == .taken && verdict.response.patch == nil && verdict.claim == nil)
    #expect(verdict.response.denial?.code == 403)
    #expect(
      verdict.response.denial?.message
        == "lock already taken by Pod other-1 on node node-7 "
        + "(acquired 90 s ago, expires in 45 s unless renewed)")
    #expect(
      try await webhookFixture.store.owner(Example.key)?.record.holder?.pod == "other-1")
  }

  @Test func aLockWithAWitnessIsDescribedByItsExpiration() {
    var grant = KeyRecord.Grant(token: Token("a"), holder: nil)
    grant.timeLeft = .seconds(14 * 60)
    grant.witnessedTTL = .seconds(12)
    let record = KeyRecord(grants: [grant], waiters: [])
    #expect(
      RefusalMessage.lockTaken(record, podOwner: nil, now: 0)
        .hasSuffix("(expires 12 s after its last renewal, unless its witness fails too)"))
  }

  @Test func aHolderThatHasOnlyBeenAdmittedIsStarting() async throws {
    let webhookFixture = AdmissionFixture()
    _ = try await webhookFixture.admit(Pods.pod(name: nil, owner: "app-7d4b9c"))
    let message = try await webhookFixture.create(Pods.pod(name: nil)).response.denial?.message
    #expect(message?.hasPrefix("lock already taken by Pod app-…, which is starting (") == true)
    #expect(message?.contains("expires in 2 min unless renewed). If that Pod does not") == true)
  }

  @Test(
    arguments: [
      (-5, "0 s"), (119, "119 s"), (120, "2 min"), (7199, "119 min"), (7502, "2 h"),
      (172_800, "2 days"),
    ] as [(Int, String)])
  func durationsHaveOneUnit(seconds: Int, text: String) {
    #expect(RefusalMessage.brief(seconds: seconds) == text)
  }

  @Test(
    arguments: [
      ("web-7d4b9c", "ReplicaSet/web-7d4b9c", true), ("web-7d4b9c", "ReplicaSet/web-55fcd8", true),
      ("web-7d4b9c", "ReplicaSet/api-55fcd8", false), ("web-7d4b9c", "StatefulSet/web", false),
      ("web-7d4b9c", nil, false), (nil, "ReplicaSet/web-7d4b9c", false),
    ] as [(String?, String?, Bool)])
  func refusalWithinOneWorkloadSuggestsWaiting(
    newcomer: String?, holder: String?, isHinted: Bool
  ) async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy(owner: holder)
    let message = try await webhookFixture.create(Pods.pod(owner: newcomer)).response.denial?
      .message
    #expect(message?.contains("policy: wait") == isHinted)
    #expect(message?.contains("belong to web,") == isHinted)
  }

  @Test func otherKeysAndNamespacesAreFree() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    _ = try await webhookFixture.admit(Pods.pod(key: "k2"))
    _ = try await webhookFixture.admit(Pods.pod(key: "K"))
    _ = try await webhookFixture.admit(Pods.pod(), ["namespace": "demo2"])
  }

  @Test func lockIsFreeAfterItExpires() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    webhookFixture.time.advance(by: .seconds(45))
    let admitted = try await webhookFixture.admit(Pods.pod())
    #expect(admitted.pod.annotation(Pods.domain + "/fencing-token") == "2")
  }

  @Test(arguments: [true, false])
  func lockClaimExpiresAfterTheClaimTime(usesNativeSidecar: Bool) async throws {
    let webhookFixture = AdmissionFixture { $0.usesNativeSidecar = usesNativeSidecar }
    let admitted = try await webhookFixture.admit(Pods.pod())
    #expect(admitted.verdict.claim == admitted.token)
    let owner = try await webhookFixture.store.owner(Example.key)
    #expect(owner?.timeLeft == .seconds(120))
    #expect(owner?.record.holder?.podUID == nil)
    #expect(owner?.record.holder?.since == Example.today)
    webhookFixture.time.advance(by: .seconds(120))
    _ = try await webhookFixture.admit(Pods.pod(name: "app-1"))
  }

  @Test func denyIsTheDefaultPolicy() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    let deny = try await webhookFixture.create(Pods.pod(annotations: ["policy": "deny"]))
    #expect(deny.outcome == .taken)
  }

  /// It is admitted with a token that the store does not know, and its sidecar waits.
  @Test func waitPolicyAdmitsWithoutTheLock() async throws {
    let webhookFixture = AdmissionFixture()
    let token = try await webhookFixture.occupy()
    let pod = Pods.pod(annotations: ["policy": "wait", "fencing-token": "77"])
    let admitted = try await webhookFixture.admit(pod)
    #expect(admitted.verdict.outcome == .waiting && admitted.verdict.claim == nil)
    #expect(admitted.token != token)
    #expect(admitted.pod.annotation(Pods.domain + "/fencing-token") == nil)
    #expect(admitted.pod.label(Pods.domain + "/lock-id") == admitted.token.publicID)
    #expect(try await webhookFixture.store.owner(Example.key)?.record.token == token)
    let second = try await webhookFixture.admit(pod)
    #expect(second.token != admitted.token)
  }

  @Test func waitPolicyAcquiresAFreeLock() async throws {
    let webhookFixture = AdmissionFixture()
    let admitted = try await webhookFixture.admit(Pods.pod(annotations: ["policy": "wait"]))
    #expect(admitted.verdict.outcome == .granted)
    #expect(
      try await webhookFixture.store.owner(Example.key)?.record.token == admitted.token)
  }

  @Test func oneOfManyConcurrentPodsIsAdmitted() async throws {
    let webhookFixture = AdmissionFixture()
    let outcomes = try await withThrowingTaskGroup(of: AdmissionOutcome.self) { group in
      for number in 0..<50 {
        group.addTask { try await webhookFixture.create(Pods.pod(name: "app-\(number)")).outcome }
      }
      return try await group.reduce(into: []) { $0.append($1) }
    }
    #expect(outcomes.filter { $0 == .granted }.count == 1)
    #expect(outcomes.filter { $0 == .taken }.count == 49)
  }
}
