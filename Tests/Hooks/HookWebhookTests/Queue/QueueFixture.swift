import Coordination
import Core
import HookStatus
import JSON
import Kubernetes
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

/// A queue controller on a store in memory. The test plays the API server, the Job controller and
/// the sidecars.
final class QueueFixture {
  static let key = NamespacedKey(namespace: "team", key: "licence")

  let time = ManualTime()
  let permits: MemorySemaphoreStore
  let events = Observed<[PodEvent]>([])
  /// The names of the objects whose patches the API server refuses.
  let refused = Observed<Set<String>>([])
  /// The names of the Pods that never end.
  let permanent = Observed<Set<String>>([])
  /// The names of the admitted Jobs and Pods, in order.
  private(set) var admitted: [String] = []
  var queue = QueueSnapshot()

  private let identity = HookIdentity.atLeastSemaphore(variant: nil)
  private let length: Int
  private let patched = Observed<[QueueEntry]>([])
  private var objects: [String: JSONValue] = [:]
  private var tokens: [String: Token] = [:]
  private var version = 0
  private lazy var controller = makeController()
  private var memory = QueueController.Memory()
  private lazy var leaderSince = time.now

  init(length: Int) {
    self.length = length
    permits = MemorySemaphoreStore(staleAfter: .seconds(100_000), time: time)
  }

  func changeLeader() {
    memory = QueueController.Memory()
    leaderSince = time.now
  }

  func submitJob(_ name: String, edit: (inout JSONValue) -> Void = { _ in }) throws {
    var job = object(name)
    job["spec"] = ["suspend": true, "template": ["metadata": ["annotations": annotations]]]
    edit(&job)
    try store(job)
  }

  func createPod(_ name: String, of job: String? = nil) throws {
    var pod = object(name)
    pod["metadata"]?["labels"]?[identity.lockIDLabel] = .string(name)
    pod["metadata"]?["annotations"] = annotations
    pod["metadata"]?["annotations"]?[identity.queuedAtAnnotation] = queuedAt
    pod["metadata"]?["ownerReferences"] = job.map { [["uid": .string($0), "controller": true]] }
    if let job { pod["metadata"]?["namespace"] = objects[job]?["metadata"]?["namespace"] }
    pod["spec"] = ["schedulingGates": [["name": .string(identity.queueLabel)]]]
    try store(pod)
    guard let job else { return }
    try update(job) {
      $0["status"] = ["active": .number(String(($0["status"]?["active"]?.integer ?? 0) + 1))]
    }
  }

  func update(_ name: String, _ edit: (inout JSONValue) -> Void) throws {
    var object = try #require(objects[name])
    edit(&object)
    try store(object)
  }

  func delete(_ name: String) { queue.setEntry(name, to: nil) }

  /// Does what a sidecar does in one poll, and returns whether it got a permit.
  @discardableResult
  func acquire(_ pod: String) async throws -> Bool {
    var holder = Holder(pod: pod, podUID: pod, since: 0)
    holder.claimID = pod
    if let namespace = objects[pod]?["metadata"]?["namespace"]?.string {
      holder.setNamespace(namespace, for: Self.key)
    }
    let place = try await permits.joinWaitQueue(
      Self.key, Waiter(id: pod), as: holder, deadline: .zero)
    _ = try await permits.reconcile(Self.key, length: length, deadline: .zero)
    tokens[pod] = try await permits.pop(
      Self.key, length: length, ahead: place.position.ahead, as: holder,
      lifetime: permits.staleAfter, deadline: .zero)
    return tokens[pod] != nil
  }

  /// Creates a Job's Pod, and lets it acquire.
  func start(_ job: String) async throws {
    try createPod("\(job)0", of: job)
    try await settle()
    try #require(admitted.contains("\(job)0"))
    try #require(try await acquire("\(job)0"))
    try await settle()
  }

  func finish(_ pod: String) async throws {
    delete(pod)
    try await release(pod)
  }

  func release(_ pod: String) async throws {
    _ = try await permits.release(
      Self.key, token: try #require(tokens[pod]), podUID: pod, deadline: .zero)
    try await settle()
  }

  /// Takes steps until nothing changes, and again after each of `seconds`.
  func settle(seconds: Int = 0) async throws {
    for second in 0...seconds {
      if second > 0 { time.advance(by: .seconds(1)) }
      for _ in 1...2 { while try await step() { try applyPatches() } }
    }
  }

  /// Returns whether another step is due at once.
  private func step() async throws -> Bool {
    var view = KeyView(key: Self.key, resource: .permit, now: time.now, leaderSince: leaderSince)
    view.queue = queue[Self.key]
    view.pods = try permanent.current.map { name in
      try WatchedPods.managed(WatchedPods.pod { $0["metadata"]?["uid"] = .string(name) })
    }
    return await controller.step(&memory, view) == time.now
  }

  private func applyPatches() throws {
    for entry in patched.update({ exchange(&$0, with: []) }) {
      admitted.append(entry.reference.name)
      let patch = entry.admissionPatch(of: identity)
      try update(entry.reference.name) { object in
        let label = identity.queueLabel
        object["metadata"]?["labels"]?[label] = patch["metadata"]?["labels"]?[label]
        for field in ["suspend", "schedulingGates"] {
          if let value = patch["spec"]?[field] { object["spec"]?[field] = value }
        }
      }
    }
  }

  private var queuedAt: JSONValue { .string(String(time.unixMilliseconds + version)) }

  private var annotations: JSONValue {
    [
      identity.guardAnnotation: "true", identity.keyAnnotation: .string(Self.key.key),
      identity.lengthAnnotation: .string(String(length)),
    ]
  }

  private func object(_ name: String) -> JSONValue {
    [
      "metadata": [
        "name": .string(name), "uid": .string(name), "namespace": .string(Self.key.namespace),
        "labels": [identity.queueLabel: "waiting"],
        "annotations": [identity.queuedAtAnnotation: queuedAt],
      ]
    ]
  }

  private func store(_ object: JSONValue) throws {
    var object = object
    version += 1
    object["metadata"]?["resourceVersion"] = .string(String(version))
    let name = try #require(object["metadata"]?["name"]?.string)
    objects[name] = object
    let kind: BuiltInKind = object["spec"]?["template"] == nil ? .pod : .job
    let node = try JSONDocument(parsing: object.encoded).root
    queue.setEntry(name, to: try QueueEntry(node, kind: kind, of: identity))
  }

  private func makeController() -> QueueController {
    QueueController(
      store: .semaphores(permits, locks: MemoryLockStore(time: time), history: PermitHistory()),
      admit: { [refused, patched] entry throws(KubernetesError) in
        if refused.current.contains(entry.reference.name) {
          throw KubernetesError(.forbidden, "no")
        }
        patched.update { $0.append(entry) }
      },
      report: { [events] event in
        events.update { $0.append(event) }
        return true
      }, time: time, logger: Logger(label: "test"))
  }
}
