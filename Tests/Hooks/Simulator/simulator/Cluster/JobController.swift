import JSON
import Kubernetes
import PodContract

/// Submits Jobs, creates the Pods of those that are not suspended, and ends their work.
///
/// It checks that Jobs are resumed by priority, and then by submission, and that no suspension
/// interrupts an application.
// Confined to the scheduler's thread.
final class JobController: @unchecked Sendable {
  /// What keeps a Job from ever running.
  enum Defect: CaseIterable {
    /// A later admission step refuses its Pods.
    case refused
    case unschedulable
  }

  struct Job {
    let name: String
    let isUrgent: Bool
    let defect: Defect?
    /// How many Pods it has. With several it is Indexed, and works only while all of them run.
    let size: Int
    let submittedAt: Duration
    /// How long its application has yet to run.
    var work = Duration.random(seconds: 0.5...8)
    var isCreatingPod = false
    /// Whether it has been resumed before. A Job that is suspended again goes behind the others.
    var hasHadTurn = false
  }

  /// The annotation `start-timeout` of every Job.
  static let startTimeout = Duration.seconds(20)
  private static let interval = Duration.milliseconds(250)

  /// Those that have neither completed nor been deleted, in the order of submission.
  private(set) var jobs: [Job] = []
  /// Otherwise a stale cache may not know a new urgent Job, and slow Jobs are requeued.
  var isClusterHealthy = true
  private let cluster: Cluster
  private var lastJob = 0

  private var api: APIServer { cluster.api }
  private var world: World { cluster.world }

  init(_ cluster: Cluster) {
    self.cluster = cluster
    api.priorityClasses.put(["metadata": ["name": "urgent"], "value": 10], as: "urgent")
    api.onResume = { [weak self] in self?.checkOrder(ofResumed: $0) }
  }

  func isSuspended(_ job: Job) -> Bool {
    api.jobs[job.name]?.object[path: "spec", "suspend"] == true
  }

  /// As with the chart's failure policy, a Job is created unchanged if no webhook responds.
  func submit(isUrgent: Bool = .random(probability: 0.2), defect: Defect? = nil, size: Int = 1)
    async
  {
    guard api.host.isResponsive else { return }
    lastJob += 1
    let name = "job-\(lastJob)"
    var template = ReplicaSetController.template(cluster.scenario)
    let namespace = template[path: "metadata", "namespace"] ?? ""
    template[path: "metadata", "ownerReferences"] = nil
    template[path: "metadata", "annotations", cluster.scenario.identity.policyAnnotation] = nil
    template[path: "metadata", "annotations", cluster.scenario.identity.startTimeoutAnnotation] =
      .string(String(Self.startTimeout.components.seconds))
    template[path: "spec", "restartPolicy"] = "OnFailure"
    template[path: "spec", "priorityClassName"] = isUrgent ? "urgent" : nil
    template[path: "spec", "priority"] = isUrgent ? 10 : 0
    template[path: "spec", "nodeSelector"] = defect == .unschedulable ? ["disk": "none"] : nil
    var manifest: JSONValue = [
      "metadata": ["name": .string(name), "namespace": namespace], "spec": ["template": template],
    ]
    if size > 1 {
      let count = JSONValue.number(String(size))
      manifest.merge([
        "spec": ["completionMode": "Indexed", "parallelism": count, "completions": count]
      ])
    }
    var object = await cluster.webhooks.admit(manifest, kind: .job) ?? manifest
    object[path: "metadata", "uid"] = .string(api.newUID())
    object[path: "metadata", "creationTimestamp"] = api.timestamp
    api.jobs.put(object, as: name)
    cluster.invariants.beginStartTimeout(of: name)
    jobs.append(
      Job(name: name, isUrgent: isUrgent, defect: defect, size: size, submittedAt: world.now))
    let remarks = (isUrgent ? ", urgent" : "") + (defect.map { ", \($0)" } ?? "")
    world.timeline.record(name, "is submitted with \(size) Pods\(remarks)")
  }

  func delete(_ job: Job) {
    world.timeline.record(job.name, "is deleted")
    jobs.removeAll { $0.name == job.name }
    api.jobs.remove(job.name)
    for pod in pods(of: job) { api.delete(pod: pod.name, isForced: false) }
  }

  /// Runs until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      while (try? await world.scheduler.sleep(for: Self.interval)) != nil {
        for job in jobs where api.host.isResponsive { reportSuspension(of: job) }
        for job in jobs where !isSuspended(job) {
          let running = cluster.invariants.running.filter { $0.job == job.name && $0.isActive }
          if running.count == job.size {
            work(on: job, in: running)
          } else if pods(of: job).count < job.size, !job.isCreatingPod, job.defect != .refused {
            update(job) { $0.isCreatingPod = true }
            group.addTask { await self.createPod(of: job) }
          }
        }
      }
    }
  }

  private func reportSuspension(of job: Job) {
    guard !job.isCreatingPod else { return }
    for pod in pods(of: job) where isSuspended(job) {
      if cluster.invariants.running.contains(where: { $0 === pod }) {
        world.fail("the suspension of \(job.name) interrupts \(pod.name)")
      }
      api.delete(pod: pod.name, isForced: false)
    }
    let condition: JSONValue = ["type": "Suspended", "status": isSuspended(job) ? "True" : "False"]
    api.jobs.update(job.name) { $0[path: "status", "conditions"] = [condition] }
  }

  private func pods(of job: Job) -> [Pod] {
    cluster.pods.filter { $0.job == job.name && $0.isActive }
  }

  private func update(_ job: Job, _ change: (inout Job) -> Void) {
    if let index = jobs.firstIndex(where: { $0.name == job.name }) { change(&jobs[index]) }
  }

  private func createPod(of job: Job) async {
    defer { update(job) { $0.isCreatingPod = false } }
    guard api.host.isResponsive, let object = api.jobs[job.name]?.object,
      var template = object[path: "spec", "template"]
    else { return }
    let owner: JSONValue = [
      "apiVersion": "batch/v1", "kind": "Job", "name": .string(job.name),
      "uid": object[path: "metadata", "uid"] ?? "", "controller": true,
    ]
    template[path: "metadata", "ownerReferences"] = [owner]
    guard await cluster.createPod(from: template) else {
      return (try? await world.scheduler.sleep(for: .seconds(1))) ?? ()
    }
    api.jobs.update(job.name) {
      $0[path: "status", "active"] = .number(String(pods(of: job).count))
    }
    // The garbage collector does this.
    if !jobs.contains(where: { $0.name == job.name }) {
      for pod in pods(of: job) { api.delete(pod: pod.name, isForced: false) }
    }
  }

  private func work(on job: Job, in pods: [Pod]) {
    update(job) { $0.work -= Self.interval }
    guard job.work <= .zero, api.host.isResponsive else { return }
    world.timeline.record(job.name, "is complete")
    jobs.removeAll { $0.name == job.name }
    api.jobs.update(job.name) {
      $0["status"] = ["succeeded": 1, "conditions": [["type": "Complete", "status": "True"]]]
    }
    for pod in pods { pod.terminate() }
  }

  private func checkOrder(ofResumed name: String) {
    world.timeline.record(name, "is resumed")
    world.timeline.onBranch(.jobResumed, api.host.process)
    guard let job = jobs.first(where: { $0.name == name }) else { return }
    update(job) { $0.hasHadTurn = true }
    cluster.invariants.beginStartTimeout(of: name)
    let resumed = jobs.filter { !isSuspended($0) && $0.defect == nil }.map(\.size).reduce(0, +)
    if isClusterHealthy, resumed > cluster.scenario.limit {
      world.fail("\(name) is resumed, although the Jobs then have \(resumed) Pods")
    }
    // An Indexed Job lets others pass while it cannot fit beside the ReplicaSet's Pods.
    let permanent = cluster.pods.count { $0.job == nil && !$0.isGone }
    for other in jobs where isSuspended(other) && (other.size == 1 || permanent == 0) {
      if other.hasHadTurn, other.defect != nil || !isClusterHealthy { continue }
      let isKnown = isClusterHealthy && world.now - other.submittedAt > .seconds(1)
      let isAhead =
        other.submittedAt < job.submittedAt
        ? other.isUrgent || !job.isUrgent : other.isUrgent && !job.isUrgent && isKnown
      if isAhead { world.fail("\(name) is resumed before \(other.name)") }
    }
  }
}
