import Core
import JSON
import Kubernetes
import TestSupport
import Testing

@testable import HookWebhook

@Suite("Rollouts: a further update during a handover")
struct ReplicaSetAdmissionTests {
  private typealias Revision = ReplicaSetAdmission.Revision

  private static let old = WorkloadReference("ReplicaSet/web-1", in: "demo")
  /// Revision 2 has the key, and revision 3 has no room yet.
  private static let handover = [
    Revision(number: 1, replicas: 1, availableCount: 0, isGuarded: true),
    Revision(number: 2, replicas: 1, availableCount: 0, isGuarded: true),
    Revision(number: 3, replicas: 0, availableCount: 0, isGuarded: true),
  ]

  private static func pod(
    since milliseconds: Int, isGated: Bool = true, hasCrashed: Bool = false
  ) throws -> ManagedPod {
    try .ofRevision(1, "replacement", isGated: isGated, hasCrashed: hasCrashed) {
      $0["metadata"]?["creationTimestamp"] = .string(
        RFC3339Timestamp.text(unixMilliseconds: milliseconds))
    }
  }

  /// Whether revision 1 may go to zero.
  private func isAllowed(
    _ revisions: [Revision] = handover, age: Int = 5, desired: String = "1", maximum: String = "2"
  ) async throws -> Bool {
    func object(replicas: JSONValue, desired: String, maximum: String) -> JSONValue {
      let annotations: JSONValue = [
        "deployment.kubernetes.io/revision": "1",
        "deployment.kubernetes.io/desired-replicas": .string(desired),
        "deployment.kubernetes.io/max-replicas": .string(maximum),
      ]
      return [
        "metadata": ["namespace": "demo", "name": "web-1", "annotations": annotations],
        "spec": ["replicas": replicas, "template": Pods.pod()],
      ]
    }
    var fixture = AdmissionFixture()
    let pod = try Self.pod(since: fixture.hook.time.unixMilliseconds - age * 1000)
    fixture.hook.existingPods = { _ in [pod] }
    fixture.hook.searches = .init(
      unguardedPods: { _, _ in .init() }, replicas: { _, _, _ in [:] },
      revisions: { _, _, _ in revisions })
    let request = try Reviews.request(
      Reviews.creation(
        of: object(replicas: 0, desired: desired, maximum: maximum),
        ["operation": "UPDATE", "oldObject": object(replicas: 1, desired: "1", maximum: "2")]))
    let response = await ReplicaSetAdmission(pods: fixture.hook)
      .review(request, deadline: fixture.time.now + .seconds(4))
    return response.denial == nil
  }

  @Test(arguments: [(0, false), (58, false), (61, true)])
  func theOldRevisionIsKeptForAMinute(age: Int, expected: Bool) async throws {
    #expect(try await isAllowed(age: age) == expected)
  }

  @Test(arguments: [("0", "0"), ("1", "1")])
  func scalingAndRecreatePass(desired: String, maximum: String) async throws {
    #expect(try await isAllowed(desired: desired, maximum: maximum))
  }

  @Test(arguments: [1, 2])
  func itGoesOnceANewerRevisionIsAvailable(index: Int) async throws {
    var revisions = Self.handover
    revisions[index].replicas = 1
    revisions[index].availableCount = 1
    #expect(try await isAllowed(revisions))
  }

  @Test func itGoesWithoutAFurtherUpdate() async throws {
    #expect(try await isAllowed(Self.handover.dropLast()))
  }

  @Test func anUpdateThatRemovesTheGuardDoesNotWait() async throws {
    var revisions = Self.handover
    revisions[2].isGuarded = false
    #expect(try await isAllowed(revisions))
  }

  @Test func aRevisionThatCrashesItselfIsNotKept() throws {
    let pod = try Self.pod(since: 1000, isGated: false, hasCrashed: true)
    #expect(ReplicaSetAdmission.keptUntil(Self.old, among: [pod]) == 0)
  }

  @Test func theMinuteBeginsAfterASlowShutdownAndALateCrash() throws {
    let replacement = try Self.pod(since: 0)
    let leaving = try ManagedPod.ofRevision(1, "old", isBeingDeleted: true)
    #expect(ReplicaSetAdmission.keptUntil(Self.old, among: [replacement, leaving]) == 90_000)
    let crashed = try ManagedPod.ofRevision(2, "new") {
      let end: JSONValue = ["exitCode": 1, "finishedAt": "1970-01-01T00:02:00Z"]
      $0["status"]?["containerStatuses"] = [["name": "app", "lastState": ["terminated": end]]]
    }
    #expect(ReplicaSetAdmission.keptUntil(Self.old, among: [replacement, crashed]) == 180_000)
  }
}
