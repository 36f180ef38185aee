import Coordination
import JSON
import Kubernetes
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission

/// Store failures refuse the Pod (fail closed) and leak no permit.
@Suite(.timeLimit(.minutes(2))) struct PermitStoreFailureTests {
  private func expectFailure(_ verdict: PodAdmission.Verdict) throws {
    #expect(verdict.outcome == .storeUnavailable && !verdict.outcome.isAllowed)
    let refusal = try #require(verdict.response.denial)
    #expect(refusal.code == 500)
    #expect(refusal.message.contains("redis-1:6379: connection refused"))
    #expect(verdict.response.patch == nil && verdict.claim == nil)
    #expect(verdict.key == Example.key && verdict.pod == "app-0")
  }

  private func expectNothingIsTaken(_ webhookFixture: PermitAdmissionFixture) async throws {
    #expect(try await webhookFixture.queue.numbers().inFlight == 0)
    try await webhookFixture.expectNoLock()
  }

  @Test(arguments: [ScriptedQueue.Operation.reconcile, .pop], ["deny", "wait"])
  func unavailablePermitStoreRefuses(operation: ScriptedQueue.Operation, policy: String)
    async throws
  {
    let webhookFixture = PermitAdmissionFixture()
    webhookFixture.queue.fail(operation)
    let pod = Pods.permitPod(annotations: ["policy": .string(policy)])
    try expectFailure(try await webhookFixture.create(pod))
    try await expectNothingIsTaken(webhookFixture)
    webhookFixture.queue.recover()
    #expect(try await webhookFixture.create(pod).outcome == .granted)
  }

  @Test func unavailableLockStoreRefuses() async throws {
    let webhookFixture = PermitAdmissionFixture()
    webhookFixture.locks.fail(.acquire)
    try expectFailure(try await webhookFixture.create(Pods.permitPod()))
    #expect(Set(webhookFixture.queue.calls) == [.counts])
    try await expectNothingIsTaken(webhookFixture)
  }

  /// The lock is released in the background, and the Pod is admitted.
  @Test func failedLockReleaseDoesNotLoseThePermit() async throws {
    let webhookFixture = PermitAdmissionFixture()
    webhookFixture.locks.fail(.release)
    #expect(try await webhookFixture.create(Pods.permitPod()).outcome == .granted)
    #expect(webhookFixture.locks.calls == [.acquire, .release, .releaseInBackground])
    try await webhookFixture.expectNoLock()
  }

  @Test func permitIsReleasedAfterALostResponse() async throws {
    let webhookFixture = PermitAdmissionFixture()
    webhookFixture.queue.loseResponses(to: .pop)
    try expectFailure(try await webhookFixture.create(Pods.permitPod(length: "1")))
    try await expectNothingIsTaken(webhookFixture)
    webhookFixture.queue.recover()
    #expect(try await webhookFixture.create(Pods.permitPod(length: "1")).outcome == .granted)
  }

  @Test func reinvocationAlsoFails() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let admitted = try await webhookFixture.admit(Pods.permitPod())
    webhookFixture.queue.fail(.permit)
    try expectFailure(try await webhookFixture.create(admitted.pod))
  }

  @Test(arguments: ["exactly-one-0", ""])
  func aLockOfTheOtherHookIsAMisconfiguration(name: String) async throws {
    let webhookFixture = PermitAdmissionFixture()
    let holder = Holder(pod: name, podUID: "uid-9", since: 1)
    _ = try await webhookFixture.locks.memory.acquire(
      Example.key, as: holder, ttl: .seconds(60), deadline: .zero)
    let verdict = try await webhookFixture.create(Pods.permitPod())
    #expect(verdict.outcome == .misconfigured)
    #expect(verdict.response.denial?.code == 500)
    let message = verdict.response.denial?.message ?? ""
    #expect(message.contains("lock of exactly-one-pod-hook under this name"))
    #expect(message.contains("--key-prefix"))
    #expect(message.contains(name.isEmpty ? "a Pod holds" : "Pod exactly-one-0 holds"))
    #expect(try await webhookFixture.queue.numbers().inFlight == 0)
    #expect(try await webhookFixture.locks.owner(Example.key)?.record.holder == holder)
  }

  /// The request waits for another replica's lock and succeeds on the first try.
  @Test func aLockOfAnotherReplicaIsWaitedFor() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let replica = Holder(pod: "", owner: "at-least", since: 1)
    let result = try await webhookFixture.locks.memory.acquire(
      Example.key, as: replica, ttl: .seconds(60), deadline: .zero)
    guard case .granted(let grant) = result else { throw UnexpectedStoreResult() }
    async let verdict = webhookFixture.create(Pods.permitPod())
    await webhookFixture.time.settle()
    webhookFixture.locks.memory.releaseInBackground(
      Example.key, token: grant.token, podUID: nil)
    if let alarm = webhookFixture.time.nextAlarm { webhookFixture.time.advance(to: alarm) }
    #expect(try await verdict.outcome == .granted)
    try await webhookFixture.expectNoLock()
  }

  @Test func unreleasedLockIsNamedAtTheDeadline() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let replica = Holder(pod: "", owner: "at-least", since: 1)
    _ = try await webhookFixture.locks.memory.acquire(
      Example.key, as: replica, ttl: .seconds(60), deadline: .zero)
    async let verdict = webhookFixture.create(Pods.permitPod())
    await webhookFixture.time.settle()
    webhookFixture.time.advance(by: .seconds(9))
    let refusal = try await verdict.response.denial
    #expect(refusal?.code == 500)
    #expect(
      refusal?.message.contains("at-least holds the lock around the semaphore (") == true)
    #expect(refusal?.message.contains(" in 51 s") == true)
    #expect(refusal?.message.hasPrefix("try again: ") == true)
  }

  /// An admission that never goes on stands for a webhook that was killed.
  @Test(arguments: [("600", 5), ("3600", 5), ("2", 2)])
  func theLockOfAnAbandonedAdmissionSoonExpires(expiration: String, seconds: Int) async throws {
    let killed = PermitAdmissionFixture()
    killed.queue.hold(.reconcile)
    async let abandoned = killed.create(
      Pods.permitPod(annotations: ["expiration": .string(expiration)]))
    await killed.queue.called(.reconcile)
    #expect(try await killed.locks.owner(Example.key)?.timeLeft == .seconds(seconds))
    killed.time.advance(by: .seconds(seconds))
    let other = PermitAdmissionFixture(time: killed.time, locks: killed.locks)
    #expect(try await other.create(Pods.permitPod()).outcome == .granted)
    killed.queue.unblock()
    _ = try await abandoned
  }

  /// A Pod that turns out to be unreadable after the permit was taken must not keep it.
  @Test func unreadablePodLeaksNoClaim() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let verdict = try await webhookFixture.createUnreadable(Pods.permitPod(length: "1"))
    #expect(verdict.outcome == .ambiguous && verdict.response.denial?.code == 403)
    #expect(
      webhookFixture.queue.calls == [.counts, .counts, .reconcile, .pop, .releaseInBackground])
    let numbers = try await webhookFixture.queue.numbers()
    #expect(numbers.inFlight == 0 && numbers.free == 1)
  }
}
