import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import TestSupport

@testable import HookStatus
@testable import HookTestSupport
@testable import HookWebhook

/// One key's real queue rules and a real store in memory, among models of the API server, the Job
/// controller, the scheduler, the kubelets and the sidecars. Times are in seconds.
final class ModelCluster {
  static let key = NamespacedKey(namespace: "team", key: "licence")
  static let tick = 0.5

  let time = ManualTime()
  let identity: HookIdentity
  let store: HookStore
  var random: SeededRandom
  /// How long the Job controller takes to see a change of `suspend`.
  var controllerLag = 0.0
  /// Until when the scheduler sees no new Pods, as after an outage of the API server.
  var schedulerResumesAt = 0.0
  /// The same for the kubelet. Its node stays ready.
  var kubeletResumesAt = 0.0
  /// Until when the API server cannot reach the webhook, and so refuses new Pods.
  var webhookResumesAt = 0.0
  /// Until when no sidecar reaches the store.
  var sidecarsResumeAt = 0.0
  /// The name of a Job whose updates never reach the webhook.
  var missedJob: String?
  /// How likely the webhook's cache misses a change for one more moment.
  var staleness = 0.0
  /// Whether the store orders its waiters as etcd does.
  var ignoresArrivals = false
  var isNodeReady = true
  var hasLateNode = false
  var queue = QueueSnapshot()
  var events: [PodEvent] = []
  var gauges: [String: Int] = [:]
  var checker = QueueChecker()

  private(set) var now = 0.0
  private(set) var limit: Int
  private(set) var jobs: [ModelJob] = []
  private(set) var pods: [ModelPod] = []
  /// For each application that has started, the name of its Job or else of its Pod.
  private(set) var starts: [String] = []
  /// Until when there is no leader.
  private(set) var electedAt = 0.0
  private var leader = ModelLeader()
  private var cachedPods: [String: ManagedPod] = [:]
  /// The objects whose last version the cache lacks.
  private var changed: [String] = []
  private var version = 0

  /// - Parameter limit: Nil for a lock.
  init(limit: Int?, seed: UInt64 = 0) throws {
    self.limit = limit ?? 1
    random = SeededRandom(seed: seed)
    identity = limit == nil ? .exactlyOne(variant: nil) : .atLeastSemaphore(variant: nil)
    let locks = MemoryLockStore(time: time)
    let permits = MemorySemaphoreStore(staleAfter: .seconds(100_000), time: time)
    store = limit == nil ? .locks(locks) : .semaphores(permits, locks: locks, history: .init())
    let urgent = try JSONDocument(parsing: Array(#"{"value": 10}"#.utf8)).root
    queue.setPriorityClass("urgent", to: try PriorityClass(urgent))
  }

  /// Whether the Job controller, the scheduler or the kubelet is behind, or the last check may have failed.
  var isLagging: Bool {
    now
      < max(
        schedulerResumesAt, kubeletResumesAt,
        webhookResumesAt > 0 ? webhookResumesAt + 10 + Self.tick : 0)
      || jobs.contains { !$0.unseen.isEmpty }
  }
  var holders: [ModelPod] { pods.filter { $0.token != nil } }
  func pods(of job: ModelJob) -> [ModelPod] {
    pods.filter { $0.job === job && $0.phase < .succeeded }
  }
  func reasons(of name: String) -> [String] { events.filter { $0.pod.name == name }.map(\.reason) }

  // MARK: What users and operators do

  func submit(_ new: ModelJob...) {
    for job in new {
      job.submittedAt = now
      job.queuedAt = time.unixMilliseconds
      jobs.append(job)
      touch(job)
    }
  }

  func create(_ pod: ModelPod) {
    pod.since = now
    pod.queuedAt = time.unixMilliseconds
    pods.append(pod)
    touch(pod)
  }

  /// Creates a Pod that waits on its node. By default it never ends.
  @discardableResult
  func deploy(_ name: String, seconds: Double = .infinity) -> ModelPod {
    let pod = ModelPod(name, phase: .waiting, seconds: seconds)
    pod.isQueued = false
    create(pod)
    return pod
  }

  func delete(_ job: ModelJob) async throws {
    jobs.removeAll { $0 === job }
    touch(job)
    for pod in pods(of: job) { try await delete(pod) }
  }

  func delete(_ pod: ModelPod) async throws {
    try await release(pod)
    pods.removeAll { $0 === pod }
    touch(pod)
  }

  func evict(_ pod: ModelPod) async throws {
    try await delete(pod)
    guard let job = pod.job else { return }
    job.backoffUntil = now + 10 * Double(1 << min(job.failed, 3))
    job.failed += 1
    touch(job)
  }

  /// Sets an administrator's limit, which the namespace `lab` shares.
  func setLimit(_ new: Int) {
    limit = new
    let alias = NamespacedKey(namespace: "lab", key: Self.key.key)
    queue.setLimits(KeyLimits(lengths: [Self.key: new], aliases: [alias: Self.key]))
    leader.dueAt = .zero
  }

  func changeLeader(taking seconds: Double = 0) {
    leader = ModelLeader()
    electedAt = now + seconds
  }

  func run(seconds: Double) async throws {
    let end = now + seconds
    try await run(within: seconds) { now >= end }
  }

  /// Returns whether the condition has come true in time.
  @discardableResult
  func run(within seconds: Double, until isDone: () -> Bool) async throws -> Bool {
    let end = now + seconds
    while !isDone(), now < end {
      now += Self.tick
      time.advance(by: .seconds(Self.tick))
      try await reconcile()
      for job in jobs where !job.isComplete { try await control(job) }
      for pod in pods where pod.phase < .succeeded { try await advance(pod) }
      try await reconcile()
      checker.checkTick(self)
    }
    return isDone()
  }

  // MARK: The API server

  func touch(_ job: ModelJob) { job.version = didChange(job.name) }
  func touch(_ pod: ModelPod) { pod.version = didChange(pod.name) }

  private func didChange(_ name: String) -> Int {
    if !changed.contains(name) { changed.append(name) }
    version += 1
    return version
  }

  func merge(_ patch: JSONValue, into name: String) throws(KubernetesError) {
    let job = jobs.first { $0.name == name }
    let pod = pods.first { $0.name == name }
    guard let version = job?.version ?? pod?.version else { return }
    if let expected = patch["metadata"]?["resourceVersion"]?.string, expected != String(version) {
      throw KubernetesError(.conflict, "it has changed")
    }
    if job?.defect ?? pod?.defect == .immutable {
      throw KubernetesError(.forbidden, "no label team")
    }
    let labels = patch["metadata"]?["labels"]
    if let job {
      if patch["status"] != nil { job.hasStartTime = false }
      job.state = labels?[identity.queueLabel]?.string ?? job.state
      if let isSuspended = patch["spec"]?["suspend"]?.bool, isSuspended != job.isSuspended {
        if isSuspended {
          checker.checkSuspension(of: job)
        } else {
          checker.checkResumption(of: job, self)
        }
        job.isSuspended = isSuspended
        job.retryAt = 0
        job.resumptions += isSuspended ? 0 : 1
        job.unseen.append((now + controllerLag, isSuspended))
      }
      touch(job)
    } else if let pod {
      if patch["spec"] != nil { set(pod, to: .unscheduled) }
      if let condition = labels?[identity.conditionLabel], condition.string != pod.condition {
        pod.condition = condition.string
        let lag = pod.phase >= .bound ? Double.random(in: 0...8, using: &random) : 0
        pod.conditionShownAt = pod.condition == nil ? .infinity : now + lag
      }
      touch(pod)
    }
  }

  func reachability(with name: String, version: String) -> ReachabilityCheck.Result {
    guard let job = jobs.first(where: { $0.name == name }), String(job.version) == version,
      job.defect != .immutable
    else { return .inconclusive }
    return now < webhookResumesAt || job.name == missedJob ? .unreachable : .reachable
  }

  func warning(about name: String) -> String? {
    let pod = pods.first { $0.name == name }
    let defect = jobs.first { $0.name == name }?.defect ?? pod?.defect
    // The rules do not ask for the scheduler's warnings about a Pod that has a node.
    if let pod, defect == .needsNode, pod.phase >= .bound { return nil }
    return defect == .noKubelet || defect == .noScheduler ? nil : defect.map { "\($0)" }
  }

  // MARK: The webhook

  private func reconcile() async throws {
    for _ in 1...100 {
      // Every replica watches, also while none leads.
      guard try updateCache() || leader.dueAt.map({ $0 <= time.now }) == true, now >= electedAt
      else { return }
      var view = KeyView(
        key: Self.key, resource: store.resource, now: time.now,
        leaderSince: time.now - .seconds(now - electedAt))
      view.pods = pods.compactMap { cachedPods[$0.name] }
      view.pods += changed.filter { name in !pods.contains { $0.name == name } }.compactMap {
        cachedPods[$0]
      }
      if isNodeReady { view.readyNodes = ["node"] } else { view.unreadyNodes = ["node"] }
      view.queue = queue[Self.key]
      var next = leader
      try await next.reconcile(view, in: self)
      leader = next
    }
    checker.fail("the rules never rest")
  }

  private func updateCache() throws -> Bool {
    // A watch reports new objects in their order.
    let count = changed.prefix { _ in Double.random(in: 0..<1, using: &random) >= staleness }.count
    for name in changed.prefix(count) {
      var entry: QueueEntry?
      cachedPods[name] = nil
      if let job = jobs.first(where: { $0.name == name }) {
        let json = job.json(identity, annotations: annotations(of: job))
        entry = try QueueEntry(JSONDocument(parsing: json.encoded).root, kind: .job, of: identity)
      } else if let pod = pods.first(where: { $0.name == name }) {
        let json = pod.json(
          identity, annotations: annotations(of: pod.job), arguments: arguments(of: pod))
        let node = try JSONDocument(parsing: json.encoded).root
        cachedPods[name] = try ManagedPod(KubernetesPod(node), of: identity)
        entry = pod.isQueued ? try QueueEntry(node, kind: .pod, of: identity) : nil
      }
      queue.setEntry(name, to: entry, isWatched: true)
    }
    changed.removeFirst(count)
    return count > 0
  }

  private func annotations(of job: ModelJob?) -> JSONValue {
    [
      identity.guardAnnotation: "true", identity.keyAnnotation: .string(Self.key.key),
      identity.lengthAnnotation: .string(String(job?.length ?? limit)),
    ]
  }

  private func arguments(of pod: ModelPod) -> [String] {
    [
      "sidecar", pod.namespace == "team" && pod.job == nil ? Self.key.description : "shared/key",
      "t",
    ]
      + ["--length", String(pod.job?.length ?? limit)]
      + (pod.job?.hasOldSidecar == false ? ["--withdrawable", "true"] : [])
  }

  // MARK: The Job controller

  private func control(_ job: ModelJob) async throws {
    if let next = job.unseen.first, next.at <= now {
      job.isSeenAsSuspended = job.unseen.removeFirst().isSuspended
    }
    let active = pods(of: job)
    let succeeded = pods.count { $0.job === job && $0.phase == .succeeded }
    if job.isSeenAsSuspended {
      for pod in active {
        if pod.isRunning || pod.phase == .exited { checker.fail("\(pod.name) is interrupted") }
        try await delete(pod)
      }
    } else if now >= max(job.backoffUntil, job.retryAt), job.defect != .noServiceAccount,
      job.defect != .paused
    {
      for _ in stride(
        from: active.count, to: min(job.parallelism, job.completions - succeeded), by: 1)
      {
        if now < webhookResumesAt {
          job.retryAt = now + 60
        } else {
          create(ModelPod("\(job.name)-\(version)", of: job))
        }
      }
    }
    // A status that rests on an old version is refused.
    let isActive = !job.isSeenAsSuspended
    if job.unseen.isEmpty, job.isActive != isActive || job.succeeded != succeeded {
      job.isActive = isActive
      if isActive { job.hasStartTime = true }
      job.succeeded = succeeded
      touch(job)
    }
  }

  // MARK: The scheduler, the kubelet and the sidecar

  private func set(_ pod: ModelPod, to phase: ModelPod.Phase) {
    pod.phase = phase
    pod.since = now
    touch(pod)
  }

  /// Lets a sidecar act between two requests of the webhook.
  func interleave() async throws {
    guard staleness > 0, let pod = pods.randomElement(using: &random),
      pod.phase == .waiting || pod.phase == .acquired
    else { return }
    try await advance(pod)
  }

  private func advance(_ pod: ModelPod) async throws {
    switch pod.phase {
    case .gated, .succeeded: break
    case .unscheduled:
      if pod.defect == .unschedulable || pod.defect == .needsNode && !hasLateNode { return }
      if pod.defect == .noScheduler || now < schedulerResumesAt { return }
      set(pod, to: .bound)
      fallthrough
    case .bound:
      if pod.defect != .noKubelet, now >= kubeletResumesAt { set(pod, to: .creating) }
    case .creating:
      if pod.defect == .noVolume { return }
      if now >= pod.since + (pod.job?.startSeconds ?? 1) { set(pod, to: .waiting) }
    case .waiting:
      // A sidecar that has seen its bar waits until that is lifted.
      if pod.hasGivenWay, pod.isFailing || isBarred(pod) { return }
      if now >= sidecarsResumeAt { try await acquire(pod) }
    case .acquired:
      guard !isBarred(pod) else { return try await giveWay(pod) }
      set(pod, to: .holding)
      if pod.isRunning {
        starts.append(pod.job?.name ?? pod.name)
        pod.job?.ranAt = now
      }
    case .holding: try await work(pod)
    case .exited:
      try await release(pod)
      set(pod, to: .succeeded)
    }
  }

  private func isBarred(_ pod: ModelPod) -> Bool {
    pod.job?.hasOldSidecar == false && (now >= pod.conditionShownAt || now < pod.barredUntil)
  }

  private func work(_ pod: ModelPod) async throws {
    guard pod.isRunning else {
      if !pod.isFailing, now >= pod.since + 2 {
        pod.isFailing = true
        touch(pod)
      }
      let record = try await store.read(Self.key, allowsCached: false, time: time)
      if now >= pod.since + (pod.job?.hasOldSidecar == true ? 15 : 8), !record.waiters.isEmpty {
        try await giveWay(pod)
      }
      return
    }
    pod.job?.ranAt = now
    if let job = pod.job, job.isIndexed, job.parallelism <= limit,
      pods(of: job).count(where: \.isRunning) + job.finished < job.parallelism
    {
      return
    }
    pod.work -= Self.tick
    guard pod.work <= 0 else { return }
    pod.job?.finished += 1
    set(pod, to: .exited)
  }

  private func giveWay(_ pod: ModelPod) async throws {
    try await release(pod)
    pod.hasGivenWay = true
    set(pod, to: .waiting)
  }

  private func acquire(_ pod: ModelPod) async throws {
    var holder = Holder(pod: pod.name, podUID: pod.name, since: 0)
    holder.claimID = pod.name
    holder.setNamespace(pod.namespace, for: Self.key)
    let waiter = Waiter(id: pod.name, arrival: pod.arrival)
    switch store {
    case .locks(let locks):
      let ttl = Duration.seconds(100_000)
      switch try await locks.acquire(
        Self.key, as: holder, ttl: ttl, waiter: waiter, deadline: .zero)
      {
      case .granted(let grant): pod.token = grant.token
      case .taken(let owner): pod.arrival = owner.position?.arrival
      }
    case .semaphores(let permits, _, _):
      let (position, counts) = try await permits.joinWaitQueue(
        Self.key, waiter, as: holder, deadline: .zero)
      pod.arrival = position.arrival
      guard limit - counts.inFlight > position.ahead else { return }
      _ = try await permits.reconcile(Self.key, length: limit, deadline: .zero)
      pod.token = try await permits.pop(
        Self.key, length: limit, ahead: position.ahead, as: holder, lifetime: permits.staleAfter,
        deadline: .zero)
    }
    guard pod.token != nil else { return }
    pod.arrival = nil
    pod.phase = .acquired
    if holders.count > limit { checker.fail("\(pod.name) exceeds the limit") }
  }

  private func release(_ pod: ModelPod) async throws {
    if pod.phase == .waiting {
      try await store.waitQueue.leaveWaitQueue(Self.key, Waiter(id: pod.name), deadline: .zero)
    }
    guard let token = exchange(&pod.token, with: nil) else { return }
    let grant = KeyRecord.Grant(token: token, holder: Holder(pod: "", podUID: pod.name, since: 0))
    _ = try await store.release(grant, of: Self.key, deadline: .zero)
  }
}
