import Core
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import HookFacts

@Suite("Rollouts: workload admission")
struct WorkloadAdmissionTests {
  private let fixture = AdmissionFixture()

  private static func rolling(_ surge: JSONValue, _ unavailable: JSONValue) -> JSONValue {
    ["type": "RollingUpdate", "rollingUpdate": ["maxSurge": surge, "maxUnavailable": unavailable]]
  }

  private static func spec(
    replicas: Int = 1, strategy: JSONValue = rolling("25%", "25%"),
    annotations: [String: JSONValue?] = [:]
  ) -> JSONValue {
    let template = Pods.pod(annotations: annotations)
    return ["replicas": .number(String(replicas)), "strategy": strategy, "template": template]
  }

  private func review(_ kind: WorkloadKind, _ spec: JSONValue) async throws -> AdmissionResponse {
    let request = try Reviews.request(Reviews.creation(of: ["metadata": [:], "spec": spec]))
    return await WorkloadAdmission(pods: fixture.hook)
      .review(request, kind: kind, deadline: fixture.time.now + .seconds(4))
  }

  private func problem(
    _ kind: WorkloadKind, _ spec: JSONValue, capacity: Int
  ) throws -> RolloutCheck.Problem? {
    try RolloutCheck(kind: kind, spec: JSONDocument(parsing: spec.encoded).root, capacity: capacity)
      .problem
  }

  @Test("The owner's strategy stays, without a warning or the store")
  func ownStrategy() async throws {
    for strategy in [
      Self.rolling("25%", "25%"), Self.rolling(0, 1), Self.rolling(1, 1), ["type": "Recreate"],
    ] {
      let response = try await review(.deployment, Self.spec(strategy: strategy))
      #expect(response.patch == nil)
      #expect(response.warnings == [])
    }
    #expect(fixture.store.script.calls.isEmpty)
  }

  @Test("A strategy needs a handover if all permits are in use and maxUnavailable resolves to 0")
  func strategies() throws {
    let cases: [(replicas: Int, capacity: Int, strategy: JSONValue, isBlocked: Bool)] = [
      (1, 1, Self.rolling(1, 0), true),
      (1, 1, Self.rolling("1%", "99%"), true),
      (2, 2, Self.rolling(1, "100%"), false),
      (2, 2, Self.rolling(1, 1), false),
      (2, 2, Self.rolling(0, "25%"), false),
      (1, 1, ["type": "Recreate"], false),
      (0, 1, Self.rolling(1, 0), false),
      (3, 3, Self.rolling("25%", "25%"), true),
      (4, 4, Self.rolling("25%", "25%"), false),
      (2, 3, Self.rolling(5, 0), false),
    ]
    for (replicas, capacity, strategy, isBlocked) in cases {
      let spec = Self.spec(replicas: replicas, strategy: strategy)
      #expect(
        try problem(.deployment, spec, capacity: capacity) == (isBlocked ? .needsHandover : nil),
        "\(replicas) of \(capacity), \(strategy)")
    }
    #expect(try problem(.statefulSet, Self.spec(), capacity: 1) == nil)
  }

  @Test("A Pod that cannot wait gets a warning only if the strategy needs that")
  func podThatCannotWait() async throws {
    let cases: [(strategy: JSONValue, isWarned: Bool)] = [
      (Self.rolling(1, 0), true), (Self.rolling(0, 1), false), (Self.rolling(1, 1), false),
      (["type": "Recreate"], false), (Self.rolling(1, "9223372036854775807%"), true),
    ]
    for (strategy, isWarned) in cases {
      let response = try await review(
        .deployment, Self.spec(strategy: strategy, annotations: ["policy": "deny"]))
      #expect(response.patch == nil)
      #expect(response.warnings.count { $0.contains("type: Recreate") } == (isWarned ? 1 : 0))
    }
  }

  @Test(
    "A probe's long initial delay gets a warning",
    arguments: [
      ("readinessProbe", 30, 1), ("startupProbe", 30, 1), ("readinessProbe", 5, 0),
      ("livenessProbe", 30, 0),
    ])
  func initialDelay(probe: String, seconds: Int, count: Int) async throws {
    var spec = Self.spec()
    let fields: JSONValue = [
      "tcpSocket": ["port": 80], "initialDelaySeconds": .number(String(seconds)),
    ]
    spec["template"]?["spec"]?["containers"] = [Pods.container("app", [probe: fields])]
    let warnings = try await review(.deployment, spec).warnings
    #expect(warnings.map { $0.contains("downtime") } == Array(repeating: true, count: count))
  }

  @Test("A DaemonSet surges only in a rolling update")
  func daemonSets() throws {
    var onDelete = Self.rolling(1, 0)
    onDelete["type"] = "OnDelete"
    let problems = try [Self.rolling(0, 1), Self.rolling("10%", 0), onDelete].map {
      try problem(.daemonSet, ["updateStrategy": $0], capacity: 1)
    }
    #expect(problems == [.onePodPerNode, .surgingDaemonSet, .onePodPerNode])
  }

  @Test(
    "Pods that can never all be Ready get a warning that names the annotation",
    arguments: [WorkloadKind.deployment, .statefulSet, .daemonSet])
  func tooManyPods(kind: WorkloadKind) async throws {
    let response = try await review(kind, Self.spec(replicas: 2))
    #expect(response.denial == nil && response.patch == nil && response.warnings.count == 1)
    let warning = try #require(response.warnings.first)
    #expect(warning.hasSuffix("\(fixture.identity.standbyAnnotation): ready"))
    #expect(warning.count <= 256)
  }

  @Test("Ready standbys need no change", arguments: [1, 2])
  func readyStandbys(replicas: Int) async throws {
    let response = try await review(
      .deployment, Self.spec(replicas: replicas, annotations: ["standby": "ready"]))
    #expect(response.patch == nil && response.warnings.isEmpty)
  }

  @Test(
    "The refusal that the Pods would meet becomes a warning",
    arguments: [WorkloadKind.deployment, .statefulSet, .daemonSet, .job, .cronJob])
  func refusedPods(kind: WorkloadKind) async throws {
    let spec = Self.spec(annotations: ["expiration": "soon"])
    let cronJob: JSONValue = ["jobTemplate": ["spec": spec], "concurrencyPolicy": "Forbid"]
    let response = try await review(kind, kind == .cronJob ? cronJob : spec)
    #expect(response.denial == nil && response.patch == nil && response.warnings.count == 1)
    #expect(
      response.warnings.first?.contains("will refuse the Pods: valid expiration is not set")
        == true)
  }

  @Test("The warnings that only the controller would see are shown too")
  func podWarnings() async throws {
    let spec = Self.spec(annotations: ["unguarded-containers": "agent"])
    #expect(
      try await review(.job, spec).warnings == [
        "unguarded-containers names container agent, which is not in the Pod"
      ])
    let short = try await review(.job, Self.spec(annotations: ["expiration": "5"])).warnings
    #expect(short.map { $0.hasPrefix("expiration 5 is below 10") } == [true])
  }

  @Test("A template must not set the holder label")
  func holderLabel() async throws {
    var spec = Self.spec()
    spec["template"]?["metadata"]?["labels"] = [fixture.identity.holderLabel: "true"]
    let response = try await review(.statefulSet, spec)
    #expect(response.warnings.first?.contains("only the webhook may set the label") == true)
  }

  @Test("Unguarded and malformed workloads are left alone")
  func unguarded() async throws {
    let specs: [JSONValue] = [
      Self.spec(annotations: ["exactly-one-pod": "false"]), [:], ["template": 1], "text",
    ]
    for spec in specs {
      let response = try await review(.deployment, spec)
      #expect(response.denial == nil && response.patch == nil && response.warnings.isEmpty)
    }
  }
}
