import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookAdmission
@testable import HookController
@testable import HookFacts
@testable import PodInjection

@Suite("Admission: a fallback runs the images that its revision ran")
struct PinnedImagesTests {
  private typealias Revision = Deployments.Revision

  private static let digest = "@sha256:" + String(repeating: "b", count: 64)
  private static let replicaSet = WorkloadReference("ReplicaSet/web-1", in: "demo")

  /// The Pod that a handover has deleted. The command of `app` was looked up, and `exporter` has its own.
  private func leaving() throws -> ManagedPod {
    try .withExporter(1, "old", isReady: true) { pod in
      let record = #"{"app":{"entrypoint":["/old"],"cmd":[],"image":"nginx\#(Self.digest)"}}"#
      let command: JSONValue = [.string(WatchedPods.identity.supervisorPath)]
      pod["metadata"]?["annotations"]?[WatchedPods.identity.resolvedCommandsAnnotation] = .string(
        record)
      pod["spec"]?["containers"] = [
        ["name": "app", "image": .string("nginx" + Self.digest), "command": command],
        ["name": "exporter", "image": "example.test/exporter:1", "command": command],
      ]
      pod["status"]?["containerStatuses"] = [
        ["name": "exporter", "imageID": .string("example.test/exporter" + Self.digest)]
      ]
    }
  }

  private func admitReplacement(_ history: RevisionHistory, besideRelease: Bool = true)
    async throws -> JSONValue
  {
    var fixture = AdmissionFixture(images: StubImages(["nginx": (["/new"], [])]))
    let others = besideRelease ? [try ManagedPod.ofRevision(2, "new")] : []
    fixture.hook.existingPods = { _ in others }
    fixture.hook.history = { _, _ in history }
    let containers: JSONValue = [["name": "app", "image": "nginx"], Pods.container("exporter")]
    return try await fixture.admit(
      Pods.pod(labels: ["pod-template-hash": "1"], owner: "web-1", spec: ["containers": containers])
    ).pod
  }

  private func history(_ first: Revision = Revision(number: 1, replicas: 1)) throws
    -> RevisionHistory
  {
    RevisionHistory(
      of: Self.replicaSet, among: try Deployments.rollout(replicas: 1, pods: 2, [first]),
      pods: [try leaving()], lastImages: nil)
  }

  @Test func theReplacementGetsTheDigestsAndTheCommand() async throws {
    let pod = try await admitReplacement(history())
    #expect(pod.container("app")?["image"]?.string == "nginx" + Self.digest)
    #expect(pod.container("app")?["command"]?.words?.last == "/old")
    #expect(pod.container("exporter")?["image"]?.string == "example.test/exporter:1" + Self.digest)
  }

  @Test func outsideAReleaseATagIsResolvedAnew() async throws {
    let pod = try await admitReplacement(history(), besideRelease: false)
    #expect(pod.container("app")?["command"]?.words?.last == "/new")
  }

  @Test func aRevisionThatWasNeverAvailableKeepsNoImage() throws {
    #expect(try history(Revision(number: 1, replicas: 1, availableAs: .some(nil))).images == nil)
  }

  @Test func theCacheRemembersAPodThatHasJustGone() throws {
    var state = ClusterState()
    let pod = try leaving()
    for workload in try Deployments.rollout(
      replicas: 1, pods: 2, [Revision(number: 1, replicas: 1)])
    {
      state.apply(.updated(workload, old: nil), of: workload.kind, isWatched: true)
    }
    state.apply(.deleted(.init(pod)), isWatched: true, now: .zero)
    #expect(state.history(of: Self.replicaSet, key: pod.key).images == pod.images)
    state.removeExpired(now: .seconds(61))
    #expect(state.history(of: Self.replicaSet, key: pod.key).images == nil)
  }

  @Test(arguments: [
    ("nginx", "docker.io/library/nginx", true), ("team/app:1", "docker.io/team/app", true),
    ("localhost:5000/app", "localhost:5000/app", true),
    ("localhost:5000/app:1", "localhost:5000/app", true),
    ("app:1", "docker.io/library/import-2027-01-08", false), ("app:1", "mirror.test/my-app", false),
  ])
  func onlyADigestOfTheSameRepositoryIsKept(image: String, repository: String, isKept: Bool) {
    var images = PinnedImages(resolvedCommands: nil)
    images.add(container: "app", image: image, imageID: repository + Self.digest)
    #expect(images.isEmpty != isKept)
  }
}
