import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookAdmission
@testable import HookFacts

@Suite("Rollouts: a further update during a handover")
struct ReplicaSetAdmissionTests {
  private typealias Revision = ReplicaSetRevision

  private static let key = Pods.pod()["metadata"]?["annotations"]?[
    WatchedPods.identity.keyAnnotation]?.string
  private static let old = WorkloadReference("ReplicaSet/web-1", in: "demo")
  /// Revision 2 has the key, and revision 3 has no room yet.
  private static let handover = [
    Revision(number: 1, replicas: 1, availableCount: 0, key: Self.key),
    Revision(number: 2, replicas: 1, availableCount: 0, key: Self.key),
    Revision(number: 3, replicas: 0, availableCount: 0, key: Self.key),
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
    _ revisions: [Revision] = handover, age: Int = 5, desired: String = "1", maximum: String = "2",
    wasAvailable: Bool = true
  ) async throws -> Bool {
    func object(replicas: JSONValue, desired: String, maximum: String) -> JSONValue {
      let annotations: JSONValue = [
        "deployment.kubernetes.io/revision": "1",
        "deployment.kubernetes.io/desired-replicas": .string(desired),
        "deployment.kubernetes.io/max-replicas": .string(maximum),
      ]
      let labels: JSONValue = wasAvailable ? [HookIdentity.availableRevisionLabel: "1"] : [:]
      return [
        "metadata": [
          "namespace": "demo", "name": "web-1", "annotations": annotations, "labels": labels,
        ],
        "spec": ["replicas": replicas, "template": Pods.pod()],
      ]
    }
    var fixture = AdmissionFixture()
    let pod = try Self.pod(since: fixture.hook.time.unixMilliseconds - age * 1000, isGated: false)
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

  @Test func aRevisionThatWasNeverAvailableIsNotKept() async throws {
    #expect(try await isAllowed(wasAvailable: false))
  }

  @Test func itGoesWithoutAFurtherUpdate() async throws {
    #expect(try await isAllowed(Self.handover.dropLast()))
  }

  @Test func anUpdateThatRemovesTheGuardDoesNotWait() async throws {
    var revisions = Self.handover
    revisions[2].key = nil
    #expect(try await isAllowed(revisions))
  }

  @Test func onlyTheOldestRevisionThatWantsPodsIsKept() async throws {
    #expect(
      try await isAllowed([Revision(number: 0, replicas: 1, availableCount: 0)] + Self.handover))
  }

  @Test func aRevisionWithAnotherKeyIsNoHandover() async throws {
    var revisions = Self.handover
    revisions[1].key = "other"
    #expect(try await isAllowed(revisions))
  }

  /// The seconds that revision 1 has left, 300 seconds after its Pod was deleted.
  private func secondsLeft(
    _ pods: [ManagedPod], holder: String? = nil, since: Int = 0, available: Int = 0
  ) -> Int64 {
    let grant = holder.map {
      KeyRecord.Grant(token: Token($0), holder: Holder(pod: $0, podUID: "uid-\($0)", since: since))
    }
    let record = KeyRecord(
      grants: [grant].compactMap(\.self), waiters: [Holder(pod: "new", podUID: "uid-new", since: 0)]
    )
    return HandoverTimer.timeLeft(
      for: Self.old, availableCount: available, among: pods, record, now: 300_000
    ).components
      .seconds
  }

  @Test func aRevisionThatCrashesItselfIsNotKept() throws {
    #expect(secondsLeft([try Self.pod(since: 299_000, isGated: false, hasCrashed: true)]) < 0)
  }

  @Test(arguments: [true, false])
  func theMinuteBeginsAnewWithEachStep(hasReplacement: Bool) throws {
    let fresh = hasReplacement ? [try Self.pod(since: 0)] : []
    let new = try ManagedPod.ofRevision(2, "new")
    let leaving = try ManagedPod.ofRevision(1, "old", isBeingDeleted: true)
    #expect(secondsLeft(fresh + [leaving, new], holder: "old") == 60)
    #expect(secondsLeft(fresh + [new], holder: "new", since: 290) == 50)
    #expect(secondsLeft(fresh + [new], holder: "new", since: 200) == -40)
    let crashed = try ManagedPod.ofRevision(2, "new") {
      let end: JSONValue = ["exitCode": 1, "finishedAt": "1970-01-01T00:04:40Z"]
      $0["status"]?["containerStatuses"] = [["name": "app", "lastState": ["terminated": end]]]
    }
    #expect((secondsLeft(fresh + [crashed], holder: "new") == 40) == hasReplacement)
    let started = try Self.pod(since: 200_000, isGated: false)
    #expect(secondsLeft([started, crashed], holder: "new") == -40)
    #expect(secondsLeft([started, crashed], holder: "replacement", since: 295) == 55)
  }

  @Test func itIsKeptWhileItsReadyPodIsNotAvailableYet() throws {
    let pods = try [ManagedPod.ofRevision(1, "old", isReady: true), .ofRevision(2, "new")]
    #expect(secondsLeft(pods, holder: "old") == 60)
    #expect(secondsLeft(pods, holder: "old", available: 1) < 0)
  }

  @Test func aNewPodThatIsReadyAndNotAvailableYetKeepsItsMinute() throws {
    let pods = try [Self.pod(since: 0), .ofRevision(2, "new", isReady: true)]
    #expect(secondsLeft(pods, holder: "new", since: 290) == 50)
  }

  @Test func itIsKeptWhileTheKeyIsBetweenTwoPods() throws {
    #expect(secondsLeft([try Self.pod(since: 0), try .ofRevision(2, "new")]) == 60)
  }
}
