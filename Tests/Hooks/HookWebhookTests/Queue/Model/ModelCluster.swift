import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import TestSupport

@testable import HookStatus
@testable import HookController
@testable import HookFacts

/// One key of one or both hooks, among models of the API server, a quota, the Job controller, the scheduler,
/// an autoscaler, the kubelets and the sidecars. Times are in seconds.
final class ModelCluster {
  static let key = NamespacedKey(namespace: "team", key: "licence")
  static let tick = 0.5
  /// The tick after a while without a change. A place in the store outlasts it.
  static let longTick = 4.0
  /// For how long an autoscaler must see one pending Pod, and a preempted Pod takes to stop.
  static let scaleUpTime = 35.0
  static let preemptionTime = 28.0

  let time = ManualTime()
  /// The lock comes first.
  let hooks: [ModelHook]
  /// How many Pods that have been gated may exist in the namespace `team`.
  var quota = Int.max
  var gpus = 1
  /// How long the Job controller takes to see a change of `suspend`.
  var controllerLag = 0.0
  /// How long a kubelet takes to report that an application has ended. Its sidecar releases at once.
  var statusLag = 0.0
  /// Until when the scheduler sees no new Pods, as after an outage of the API server.
  var schedulerResumesAt = 0.0
  /// The same for the kubelet. Its node stays ready.
  var kubeletResumesAt = 0.0
  /// Until when the API server cannot reach the webhook, and so refuses new Pods.
  var webhookResumesAt = 0.0
  /// How likely a webhook's cache misses a change for one more moment.
  var staleness = 0.0
  /// Whether the lock's store orders its waiters as etcd does.
  var ignoresArrivals = false
  var isNodeReady = true
  var isEventListHanging = false
  /// What Kubernetes reports about every object, also after its deletion.
  var lateWarning: String?
  /// How far the webhooks' wall clocks are ahead of all others.
  var clockSkew = 0.0
  /// The replicas of each Deployment and StatefulSet.
  var replicas = 1
  /// Whether a holder has been deleted, and its workload is about to replace it.
  var isExpectingSuccessor = false
  /// Whether a Pod with `policy: deny` wants the key.
  var isPodRefused = false
  var unguardedHolders = UnguardedHolders()
  var events: [PodEvent] = []
  var checker = QueueChecker()

  private(set) var now = 0.0
  private(set) var jobs: [ModelJob] = []
  private(set) var pods: [ModelPod] = []
  /// For each application that has started, the name of its Job or else of its Pod.
  private(set) var starts: [String] = []
  /// The names of the Pods that have preempted the unguarded one.
  private(set) var preemptors: Set<String> = []
  /// How many writes of the webhooks each object has had, by name.
  private(set) var writes: [String: Int] = [:]
  /// Until when there is no leader.
  private(set) var electedAt = 0.0
  private var random: SeededRandom
  private var version = 0
  private var owners: Set<WorkloadReference> = []
  private var changedAt = 0.0

  /// - Parameters:
  ///   - limit: The permits of the semaphore. Without one, there is only a lock.
  ///   - hasLock: Whether there is a lock beside the semaphore.
  init(limit: Int?, hasLock: Bool = false, seed: UInt64 = 0) throws {
    random = SeededRandom(seed: seed)
    hooks = try (hasLock ? [nil, limit] : [limit]).map { [time] in
      try ModelHook(limit: $0, time: time)
    }
  }

  /// Whether the leader, the Job controller, the scheduler, the kubelet or admission is out of action.
  var isLagging: Bool {
    let isStatusLate = statusLag > 0 && pods.contains { $0.phase == .exited }
    return now < max(electedAt, schedulerResumesAt, kubeletResumesAt, webhookResumesAt)
      || jobs.contains { !$0.unseen.isEmpty } || isStatusLate
  }
  func holders(of hook: ModelHook) -> [ModelPod] { pods.filter { $0[hook].token != nil } }
  func pods(of job: ModelJob) -> [ModelPod] { pods.filter { $0.job === job && $0.phase < .ended } }
  func reasons(of name: String) -> [String] { events.filter { $0.pod.name == name }.map(\.reason) }
  /// The Deployments and StatefulSets that have had a Pod.
  func workloads() throws -> [GuardedWorkload] {
    try owners.compactMap { owner in
      let kind = BuiltInKind(rawValue: owner.kind) ?? .replicaSet
      return try Deployments.workload(kind, owner.name, replicas: replicas) {
        $0["metadata"]?["namespace"] = .string(owner.namespace)
      }
    }
  }
  func happens(_ probability: Double) -> Bool {
    probability > 0 && Double.random(in: 0..<1, using: &random) < probability
  }

  // MARK: What users and operators do

  func submit(_ new: ModelJob...) {
    for job in new {
      job.submittedAt = now
      if job.hooks.isEmpty { job.hooks = hooks }
      // Unlike a watch, a cache of this model can miss the version that shows a Job's arrival.
      if staleness > 0 || hooks.count > 1 {
        job.metadata.creationTimestamp = String(1_000_000 + version)
      }
      enqueue(&job.metadata, in: job.hooks)
      jobs.append(job)
      touch(job)
    }
  }

  /// Creates a Pod. It joins the queue if it is gated.
  func create(_ pod: ModelPod) {
    pod.since = now
    if pod.hooks.isEmpty { pod.hooks = hooks }
    for hook in pod.hooks { pod.metadata.labels[hook.identity.lockIDLabel] = pod.name }
    if pod.phase == .gated {
      enqueue(&pod.metadata, in: pod.hooks)
      pod.gates = pod.hooks.map(\.identity.queueLabel)
    }
    pods.append(pod)
    touch(pod)
  }

  /// Creates a Pod that waits on its node. By default it never ends.
  @discardableResult
  func deploy(_ name: String, seconds: Double = .infinity, of owner: (String, String)? = nil)
    -> ModelPod
  {
    let pod = ModelPod(name, phase: .waiting, seconds: seconds)
    pod.owner = owner
    if let (kind, name) = owner {
      owners.insert(WorkloadReference(kind: kind, namespace: pod.namespace, name: name).workload)
    }
    create(pod)
    return pod
  }

  func delete(_ job: ModelJob) async throws {
    jobs.removeAll { $0 === job }
    touch(job)
    for pod in pods.filter({ $0.job === job }) { try await delete(pod) }
  }

  func delete(_ pod: ModelPod) async throws {
    for hook in pod.hooks { try await hook.release(for: pod) }
    pods.removeAll { $0 === pod }
    touch(pod)
  }

  func evict(_ pod: ModelPod) async throws {
    try await delete(pod)
    if let job = pod.job { countFailure(of: job) }
  }

  /// Removes a Job's defect, such as a missing image.
  func repair(_ job: ModelJob) {
    job.defect = nil
    touch(job)
    for pod in pods(of: job) { touch(pod) }
  }

  /// Changes `suspend`, as an owner, Kueue or a webhook does.
  func suspend(_ job: ModelJob, _ isSuspended: Bool) {
    job.isSuspended = isSuspended
    job.retryAt = 0
    job.resumptions += isSuspended ? 0 : 1
    job.unseen.append((now + controllerLag, isSuspended))
    touch(job)
  }

  func changeLeader(taking seconds: Double = 0) {
    for hook in hooks { hook.leader = ModelLeader() }
    checker.refusals = [:]
    electedAt = now + seconds
  }

  func run(seconds: Double) async throws {
    try await run(within: seconds) { false }
  }

  /// Returns whether the condition has come true in time.
  @discardableResult
  func run(within seconds: Double, until isDone: () -> Bool) async throws -> Bool {
    let end = now + seconds
    while !isDone(), now < end {
      let tick = now - changedAt > 6 && end - now > Self.longTick ? Self.longTick : Self.tick
      now += tick
      time.advance(by: .seconds(tick))
      try await reconcile()
      for job in jobs where !job.hasEnded { try await control(job) }
      for pod in pods where pod.phase < .ended { try await advance(pod, by: tick) }
      try await reconcile()
      var next = checker
      next.check(self, after: tick)
      checker = next
    }
    return isDone()
  }

  private func reconcile() async throws {
    for hook in hooks { try await hook.reconcile(in: self) }
  }

  // MARK: The API server

  func touch(_ job: ModelJob) { job.metadata.version = didChange(job.name, for: job.hooks) }
  func touch(_ pod: ModelPod) { pod.metadata.version = didChange(pod.name, for: pod.hooks) }

  private func didChange(_ name: String, for hooks: [ModelHook]) -> Int {
    for hook in hooks where !hook.changed.contains(name) { hook.changed.append(name) }
    changedAt = now
    version += 1
    return version
  }

  private func enqueue(_ metadata: inout ModelMetadata, in hooks: [ModelHook]) {
    for hook in hooks {
      metadata.labels[hook.identity.queueLabel] = "waiting"
      metadata.annotations[hook.identity.queuedAtAnnotation] = String(time.unixMilliseconds)
    }
  }

  /// The annotations that guard a Pod.
  func annotations(_ hooks: [ModelHook], _ length: Int?, _ startTimeout: Int?) -> JSONValue {
    var annotations: JSONValue = [:]
    for hook in hooks {
      annotations[hook.identity.guardAnnotation] = "true"
      annotations[hook.identity.keyAnnotation] = .string(Self.key.key)
      annotations[hook.identity.lengthAnnotation] = .string(String(length ?? hook.limit))
    }
    // One hook's annotation is enough.
    if let startTimeout, let hook = hooks.last {
      annotations[hook.identity.name("start-timeout")] = .string(String(startTimeout))
    }
    return annotations
  }

  func merge(_ patch: JSONValue, into name: String, by hook: ModelHook) throws(KubernetesError) {
    let job = jobs.first { $0.name == name }
    let pod = pods.first { $0.name == name }
    guard let old = job?.metadata ?? pod?.metadata else { return }
    if let expected = patch["metadata"]?["resourceVersion"]?.string, expected != String(old.version)
    {
      throw KubernetesError(.conflict, "it has changed")
    }
    if job?.defect ?? pod?.defect == .immutable || job?.refusesUpdates == true {
      checker.countHandover(for: jobs)
      checker.refusals[name] = (checker.refusals[name]?.lowerBound ?? now)...now
      throw KubernetesError(.forbidden, "no label team")
    }
    if patch == ["metadata": ["resourceVersion": .string(String(old.version))]] { return }
    writes[name, default: 0] += 1
    if let job {
      job.metadata.merge(patch["metadata"])
      if patch["status"] != nil { job.startTime = nil }
      let isSuspended = patch["spec"]?["suspend"]?.bool ?? job.isSuspended
      var next = checker
      next.checkWrite(to: job, from: old, suspends: isSuspended, by: hook, self)
      checker = next
      if isSuspended != job.isSuspended { suspend(job, isSuspended) }
      touch(job)
    } else if let pod {
      pod.metadata.merge(patch["metadata"])
      if let gates = patch["spec"]?["schedulingGates"]?.array {
        pod.gates = gates.compactMap { $0["name"]?.string }
        if pod.gates.isEmpty { set(pod, to: .unscheduled) }
      }
      let condition = pod.metadata.labels[hook.identity.conditionLabel]
      if condition != pod[hook].condition?.value {
        let lag = pod.phase >= .bound ? Double.random(in: 0...3, using: &random) : 0
        pod[hook].condition = condition.map { ($0, now + lag) }
      }
      touch(pod)
    }
  }

  func warning(about name: String, since: Int) -> String? {
    if let lateWarning { return lateWarning }
    let pod = pods.first { $0.name == name }
    let job = jobs.first { $0.name == name }
    if let defect = job?.defect ?? pod?.defect { return defect.isReported ? "\(defect)" : nil }
    if let job { return job.failedCreate.flatMap { $0.at >= since ? $0.message : nil } }
    return pod?.phase == .unscheduled && now >= schedulerResumesAt ? "no node fits" : nil
  }

  /// Whether the quota has no room for another Pod of a Job.
  func exceedsQuota(_ job: ModelJob) -> Bool {
    job.namespace == "team"
      && pods.count { $0.namespace == "team" && $0.wasGated && $0.phase < .ended } >= quota
  }

  // MARK: The Job controller

  private func countFailure(of job: ModelJob) {
    job.backoffUntil = now + Self.backoff(after: job.failed)
    job.failed += 1
    touch(job)
  }

  /// The Job controller and the kubelet both wait for this long after a further failure.
  private static func backoff(after failures: Int) -> Double { 10 * Double(1 << min(failures, 5)) }

  private func control(_ job: ModelJob) async throws {
    if let next = job.unseen.first, next.at <= now {
      job.isSeenAsSuspended = job.unseen.removeFirst().isSuspended
    }
    let active = pods(of: job)
    let succeeded = pods.count { $0.job === job && $0.phase == .ended && !$0.hasFailed }
    if !job.isSeenAsSuspended, let start = job.startTime, let deadline = job.deadline,
      now >= start + deadline, succeeded < job.completions
    {
      job.hasExpired = true
      touch(job)
      for pod in active { try await delete(pod) }
      return
    }
    if job.isSeenAsSuspended {
      for pod in active {
        let isByHook = job.hooks.contains {
          job.metadata.labels[$0.identity.queueLabel] == "waiting"
        }
        if isByHook, pod.isRunning || pod.phase == .exited {
          checker.fail("\(pod.name) is interrupted")
        }
        try await delete(pod)
      }
    } else if now >= max(job.backoffUntil, job.retryAt), job.defect != .noServiceAccount,
      job.defect != .paused
    {
      let wanted = min(job.parallelism, job.completions - succeeded)
      for _ in stride(from: active.count, to: wanted, by: 1) {
        let isRequeued = job.hooks.contains { ModelLeader.refusesPods(of: job, $0) }
        if now < webhookResumesAt || exceedsQuota(job) || isRequeued {
          job.retryAt = now + 2
          let message = now < webhookResumesAt || isRequeued ? "refused" : "exceeded quota"
          job.failedCreate = (message, time.unixMilliseconds)
        } else {
          create(ModelPod("\(job.name)-\(version)", of: job))
        }
      }
    }
    // A status that rests on an old version is refused.
    let isActive = !job.isSeenAsSuspended
    if job.unseen.isEmpty, job.isActive != isActive || job.succeeded != succeeded {
      if isActive, job.isActive != true { job.startTime = now }
      job.isActive = isActive
      job.succeeded = succeeded
      touch(job)
    }
  }

  // MARK: The scheduler, the kubelet and the sidecars

  private func set(_ pod: ModelPod, to phase: ModelPod.Phase) {
    pod.phase = phase
    pod.since = now
    touch(pod)
  }

  /// Lets a sidecar act between two requests of a webhook.
  func interleave() async throws {
    guard staleness > 0, let pod = pods.randomElement(using: &random),
      pod.phase == .waiting || pod.phase == .acquired
    else { return }
    try await advance(pod, by: 0)
  }

  /// Whether all GPUs belong to Pods on nodes.
  var lacksGPU: Bool {
    pods.count { $0.job?.placement == .gpu && $0.phase >= .bound && $0.phase < .ended } >= gpus
  }

  /// What a new node or a preemption has achieved is lost with the pending Pod.
  private func hasNode(for pod: ModelPod) -> Bool {
    switch pod.job?.placement ?? .anyNode {
    case .anyNode: return true
    case .gpu: return !lacksGPU
    case .newNode: return now >= pod.since + Self.scaleUpTime
    case .preemption:
      preemptors.insert(pod.name)
      return now >= pod.since + Self.preemptionTime
    }
  }

  private func advance(_ pod: ModelPod, by tick: Double) async throws {
    if let restartAt = pod.restartAt, now >= restartAt {
      pod.restartAt = nil
      touch(pod)
    }
    switch pod.phase {
    case .gated, .ended: break
    case .unscheduled:
      if pod.defect == .unschedulable || pod.defect == .noScheduler { return }
      guard now >= schedulerResumesAt, hasNode(for: pod) else { return }
      set(pod, to: .bound)
      fallthrough
    case .bound:
      if pod.defect != .noKubelet, now >= kubeletResumesAt { set(pod, to: .creating) }
    case .creating:
      if pod.defect == .noVolume { return }
      if now >= pod.since + (pod.job?.startSeconds ?? 1) { set(pod, to: .waiting) }
    case .waiting:
      if pod.defect == .cutOff { return }
      // A sidecar that has seen its bar waits until that is lifted.
      let isPausing = pod.hasGivenWay && (isBarred(pod) || shows("failing", pod))
      guard !isPausing, !shows("withdrawn", pod) else {
        for hook in pod.hooks { try await hook.release(for: pod) }
        return
      }
      for hook in pod.hooks where pod[hook].token == nil {
        try await hook.acquire(for: pod, ignoresArrivals: ignoresArrivals && hook.identity.isLock)
        if pod[hook].token == nil { return }
        var next = checker
        next.checkAcquisition(by: pod, in: hook, self)
        checker = next
        if holders(of: hook).count > hook.limit { checker.fail("\(pod.name) exceeds the limit") }
      }
      pod.phase = .acquired
    case .acquired:
      guard !isBarred(pod) else { return try await giveWay(pod) }
      set(pod, to: .holding)
      try await work(pod, for: 0)
    case .holding: try await work(pod, for: tick)
    case .exited:
      for hook in pod.hooks { try await hook.release(for: pod) }
      guard now >= pod.since + statusLag else { return }
      set(pod, to: .ended)
      if pod.hasFailed, let job = pod.job { countFailure(of: job) }
    }
  }

  private func shows(_ condition: String, _ pod: ModelPod) -> Bool {
    pod.sidecars.values.contains { $0.condition.map { $0 == condition && now >= $1 } == true }
  }

  private func isBarred(_ pod: ModelPod) -> Bool {
    shows("withdrawn", pod) || pod.sidecars.values.contains { now < $0.barredUntil }
  }

  private func work(_ pod: ModelPod, for tick: Double) async throws {
    if pod.defect == .wrongImage && pod.finishedAt == nil || pod.restartAt != nil {
      return try await idle(pod)
    }
    let wasRunning = exchange(&pod.isRunning, with: true)
    pod.job?.ranAt = now
    guard wasRunning else { return starts.append(pod.job?.name ?? pod.name) }
    if let job = pod.job, job.isIndexed, pod.hooks.allSatisfy({ job.parallelism <= $0.limit }),
      pods(of: job).count(where: \.isRunning) + job.finished < job.parallelism
    {
      return
    }
    pod.work -= tick
    guard pod.work <= 0 else { return }
    pod.isRunning = false
    pod.finishedAt = time.unixMilliseconds
    guard let job = pod.job, job.crashed < job.crashes else {
      pod.job?.finished += 1
      guard statusLag > 0 else { return set(pod, to: .exited) }
      pod.phase = .exited
      pod.since = now
      changedAt = now
      return
    }
    pod.hasFailed = !job.restartsInPlace
    pod.restartAt = job.restartsInPlace ? now + Self.backoff(after: job.crashed) : nil
    pod.work = job.seconds
    job.crashed += 1
    set(pod, to: job.restartsInPlace ? .holding : .exited)
  }

  /// What happens under a grant while no application runs.
  private func idle(_ pod: ModelPod) async throws {
    if !pod.hasPullError, pod.defect == .wrongImage, now >= pod.since + 2 {
      pod.hasPullError = true
      touch(pod)
    }
    if shows("withdrawn", pod) { return try await giveWay(pod) }
    guard shows("failing", pod), now >= pod.since + 8 else { return }
    if try await !pod.hooks[0].read(time).waiters.isEmpty { try await giveWay(pod) }
  }

  private func giveWay(_ pod: ModelPod) async throws {
    for hook in pod.hooks { try await hook.release(for: pod) }
    pod.hasGivenWay = true
    set(pod, to: .waiting)
  }
}
