import Core
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookAdmission
@testable import HookFacts

@Suite("Rollouts: updates of a workload")
struct DeploymentUpdateTests {
  private static let rolling: JSONValue = ["type": "RollingUpdate"]
  private static let recreate: JSONValue = ["type": "Recreate"]
  private static let guarded = Pods.pod()
  private static let unguarded = Pods.pod(annotations: ["exactly-one-pod": "false"])
  private static let refused = [
    Pods.withoutCommand(), Pods.pod(expiration: "soon"), Pods.pod(annotations: ["key": nil]),
  ]
  /// Each workload, and whether it stops its old Pod first.
  private static let shapes: [(WorkloadKind, JSONValue, Bool)] = [
    (.deployment, rolling, false), (.deployment, recreate, true), (.statefulSet, [:], true),
    (.deployment, ["rollingUpdate": ["maxSurge": 0, "maxUnavailable": 1]], true),
    (.daemonSet, [:], true),
  ]

  private func update(
    from before: JSONValue, to after: JSONValue, _ kind: WorkloadKind = .deployment,
    strategy: JSONValue = rolling, replicas: JSONValue = 1, fixture: AdmissionFixture = .init()
  ) async throws -> AdmissionResponse {
    func object(_ template: JSONValue, replicas: JSONValue) -> JSONValue {
      let spec: JSONValue = ["replicas": replicas, "strategy": strategy, "template": template]
      return ["metadata": [:], "spec": kind == .cronJob ? ["jobTemplate": ["spec": spec]] : spec]
    }
    let request = try Reviews.request(
      Reviews.creation(
        of: object(after, replicas: replicas),
        ["operation": "UPDATE", "oldObject": object(before, replicas: 1)]))
    return await WorkloadAdmission(pods: fixture.hook)
      .review(request, kind: kind, deadline: fixture.time.now + .seconds(4))
  }

  @Test(
    arguments: [
      (unguarded, guarded), (guarded, unguarded), (guarded, Pods.pod(key: "other")),
      (guarded, Pods.pod(annotations: ["policy": "deny"])),
    ], [rolling, recreate])
  func noUpdateIsChanged(templates: (JSONValue, JSONValue), strategy: JSONValue) async throws {
    let response = try await update(from: templates.0, to: templates.1, strategy: strategy)
    #expect(response.patch == nil)
    #expect(response.denial == nil)
  }

  @Test(arguments: refused, [WorkloadKind.deployment, .statefulSet, .daemonSet, .cronJob, .job])
  func aTemplateWhosePodsWouldBeRefusedIsRefused(template: JSONValue, kind: WorkloadKind)
    async throws
  {
    for before in [Self.unguarded, Self.guarded] {
      let response = try await update(from: before, to: template, kind)
      #expect(response.denial?.message.contains("would be refused") == true)
    }
  }

  private static let initOnly = Pods.pod(
    annotations: ["unguarded-containers": "app"],
    spec: ["initContainers": [Pods.container("migrate")]])

  @Test func podsThatNeedTheKeyOnlyToStartCanHaveAnyNumberOfReplicas() async throws {
    let response = try await update(
      from: Self.unguarded, to: Self.initOnly, replicas: 3, fixture: .init())
    #expect(response.denial == nil)
    #expect(!response.warnings.contains { $0.contains("rollouts") })
  }

  @Test(arguments: refused, [0, 2] as [JSONValue])
  func scalingAlwaysPasses(template: JSONValue, replicas: JSONValue) async throws {
    #expect(try await update(from: template, to: template, replicas: replicas).denial == nil)
  }

  @Test(arguments: shapes, ["wait", nil] as [JSONValue?])
  func aKeyThatIsTakenIsRefusedWhereThatStopsTheApplication(
    shape: (WorkloadKind, JSONValue, Bool), policy: JSONValue?
  ) async throws {
    var fixture = AdmissionFixture()
    fixture.hook.searches = .init(
      unguardedPods: { _, _ in .init() },
      replicas: { _, _, _ in [WorkloadReference("Deployment/api", in: "demo"): 1] })
    let response = try await update(
      from: Self.unguarded, to: Pods.pod(annotations: ["policy": policy]), shape.0,
      strategy: shape.1,
      fixture: fixture)
    #expect((response.denial != nil) == (shape.2 && policy == nil))
    let text: String = response.denial?.message ?? response.warnings.joined()
    #expect(text.contains("Deployment api"))
  }

  @Test(arguments: shapes)
  func aSidecarThatDoesNotFitIsRefusedWhereThatStopsTheApplication(
    shape: (WorkloadKind, JSONValue, Bool)
  ) async throws {
    let quota: JSONValue = [
      "metadata": ["name": "q"], "status": ["hard": ["limits.memory": "512Mi"]],
    ]
    let policy = try ResourcePolicy(quota: JSONDocument(parsing: quota.encoded).root)
    var fixture = AdmissionFixture()
    fixture.hook.resourcePolicies = { _ in [policy] }
    let app = Pods.container("app", ["resources": ["limits": ["memory": "512Mi"]]])
    let template = Pods.pod(spec: ["containers": [app]])
    let response = try await update(
      from: Self.unguarded, to: template, shape.0, strategy: shape.1, fixture: fixture)
    #expect((response.denial != nil) == shape.2)
  }

  @Test func addingTheGuardCannotAddUnguardedPods() async throws {
    let response = try await update(from: Self.unguarded, to: Self.guarded, replicas: 2)
    #expect(response.denial?.message.contains("would scale the unguarded Pods") == true)
  }
}
