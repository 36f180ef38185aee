import PodContract

@testable import HookController
@testable import HookFacts

/// Checks what docs/concepts/queue.md promises, from what really happens in a ``ModelCluster``.
///
/// Two promises conflict where a running Job lacks the quota that a waiting Pod has: the Job cannot keep all its
/// permits unless both wait for ever. There, and only there, the waiting Pod may go first.
struct QueueChecker {
  /// What has happened to a Job in the queue.
  private struct Record {
    /// The names of the hooks that have given it its turn.
    var turns: Set<String> = []
    /// Since when it has had all its turns, or nil while it has not.
    var resumedAt: Double?
    /// When it last got a turn from any hook.
    var admittedAt = 0.0
    /// When it was last tried again, by the name of the hook, unless it has run since.
    var retriedAt: [String: Double] = [:]
    /// When it gave way, unless it has run since.
    var gaveWayAt: Double?
    /// For how long it has waited although, but for the Jobs that cannot start, the next would have fitted.
    var delay = 0.0
    /// What each Job's first turn may add to that.
    var culprits: [String: Double] = [:]
    /// When it was last delayed.
    var delayedAt: Double?
    /// Whether a later try of any Job is part of it.
    var wasDelayedByRetry = false
    /// How many Jobs have been admitted meanwhile.
    var handovers = 0
  }

  /// What a handover may take while the cache is stale.
  private static let handoverTime = 1.5
  /// What giving way may take beyond the timeout: a long tick each for the leader and the sidecar, and the
  /// kubelet's delay in showing a label.
  private static let givingWayTime = 2 * ModelCluster.longTick + 3

  /// The first promise that was broken.
  private(set) var violation: String?
  private var records: [String: Record] = [:]
  /// When each hook last tried a Job again, or when its first one gave way.
  private var triedAt: [String: Double] = [:]
  /// When this leader was first and last refused an update of each Job, by name.
  var refusals: [String: ClosedRange<Double>] = [:]
  private var now = 0.0

  mutating func fail(_ message: String) { violation = violation ?? "\(now) s: \(message)" }

  private subscript(job: ModelJob) -> Record {
    get { records[job.name] ?? Record() }
    set { records[job.name] = newValue }
  }

  // MARK: Writes

  /// Checks a webhook's change of a Job, whose `suspend` has yet to change.
  mutating func checkWrite(
    to job: ModelJob, from old: ModelMetadata, suspends: Bool, by hook: ModelHook,
    _ cluster: ModelCluster
  ) {
    now = cluster.now
    func changed(_ name: String) -> Bool {
      job.metadata.annotations[name].map { $0 != old.annotations[name] } ?? false
    }
    let label = hook.identity.queueLabel
    let isSuspension = suspends && !job.isSuspended
    if isSuspension, job.ranAt != nil { fail("\(job.name) is suspended, although it has run") }
    let wasWaiting = old.labels[label] == "waiting" && job.metadata.labels[label] == "admitted"
    let isReturning = changed(hook.identity.name("idle-since")) && self[job].gaveWayAt != nil
    if changed(ModelMetadata.requeuedAt) || isSuspension && self[job].gaveWayAt == nil {
      checkGivingWay(of: job, cluster)
    } else if wasWaiting || isReturning, !self[job].turns.contains(hook.identity.hookName) {
      checkAdmission(of: job, by: hook, cluster)
    } else if isSuspension {
      self[job].turns.remove(hook.identity.hookName)
      self[job].resumedAt = nil
    }
  }

  private mutating func checkGivingWay(of job: ModelJob, _ cluster: ModelCluster) {
    // A kubelet reports the end of a run in whole seconds.
    if let idle = idleTime(of: job), idle < job.timeout - 1 {
      fail("\(job.name) gives way after \(idle) s, within its timeout of \(job.timeout) s")
    }
    let canFit = job.hooks.allSatisfy { fitsBesideOtherPods(job, in: $0, cluster) }
    if self[job].resumedAt == nil, self[job].gaveWayAt == nil, canFit {
      fail("\(job.name) gives way before it has had all its keys")
    }
    let squatter = cluster.jobs.first {
      $0.hooks.contains { $0 === job.hooks.last } && $0.defect != nil && $0.ranAt == nil
        && !cluster.pods(of: $0).isEmpty
        && idleTime(of: $0) ?? 0 > $0.timeout + Self.givingWayTime
    }
    if job.defect == nil, job.ranAt == nil, cluster.exceedsQuota(job), let squatter {
      fail("\(job.name) gives way, while \(squatter.name) keeps the quota beyond its timeout")
    }
    for name in job.hooks.map(\.identity.hookName) { triedAt[name] = triedAt[name] ?? now }
    (self[job].turns, self[job].resumedAt, self[job].gaveWayAt) = ([], nil, now)
  }

  private mutating func checkAdmission(
    of job: ModelJob, by hook: ModelHook, _ cluster: ModelCluster
  ) {
    if job.isSuspended, job.startTime != nil, job.hooks.count == 1 {
      fail("\(job.name) is resumed with the deadline of its last attempt")
    }
    let others = cluster.jobs.filter { $0 !== job && $0.hooks.contains { $0 === hook } }
    let owners = others.filter { hasTurn($0, in: hook) && idleTime(of: $0) ?? 0 < $0.timeout - 1 }
    // A Job that runs cannot use the permits of Pods for which another Job's Pod has the quota.
    let keepsSomething = !cluster.pods(of: job).isEmpty || !self[job].turns.isEmpty
    let used = owners.map { owner in
      let pods = cluster.pods(of: owner)
      let lends =
        cluster.exceedsQuota(owner) && keepsSomething
        && pods.contains(where: \.isRunning)
      return lends ? pods.count : Self.demand(of: owner, in: hook)
    }
    let successors = cluster.isExpectingSuccessor && hook === cluster.hooks.last ? 1 : 0
    if successors > 0, used.reduce(successors, +) == hook.limit {
      fail("\(job.name) is admitted before a holder's successor")
    }
    if used.reduce(0, +) >= hook.limit {
      fail("\(job.name) is admitted during the turn of \(owners.map(\.name))")
    }
    for other in others where isNext(other, in: hook) && other.namespace == job.namespace {
      // No controller can know what its watch has yet to deliver.
      let isKnown = !hook.changed.contains(other.name)
      guard isKnown, fitsBesideOtherPods(other, in: hook, cluster) else { continue }
      if self[job].gaveWayAt != nil {
        let hasQuota = cluster.exceedsQuota(other) && keepsSomething
        if !hasQuota, now < triedAt[hook.identity.hookName, default: now] + 3600 {
          fail("\(job.name) is tried again before \(other.name)")
        }
      } else if rank(other, cluster) < rank(job, cluster) {
        fail("\(job.name) is admitted before \(other.name)")
      }
    }
    countHandover(for: others)
    self[job].turns.insert(hook.identity.hookName)
    self[job].admittedAt = now
    if self[job].gaveWayAt != nil {
      triedAt[hook.identity.hookName] = now
      self[job].retriedAt[hook.identity.hookName] = now
    }
    // The lock's hourly try is the Job's first in the semaphore's queue again.
    if job.metadata.annotations[ModelMetadata.requeuedAt] == nil { self[job].gaveWayAt = nil }
    if self[job].turns.count == job.hooks.count { self[job].resumedAt = now }
  }

  /// Checks that a Pod without a turn has not taken what a Job has. Only a leader keeps places, and only a holder's successor goes first.
  mutating func checkAcquisition(by pod: ModelPod, in hook: ModelHook, _ cluster: ModelCluster) {
    now = cluster.now
    // Places expire while there is no leader, and the next one needs a tick to take them again.
    guard cluster.electedAt == 0 || now > cluster.electedAt + ModelCluster.longTick else { return }
    if cluster.isExpectingSuccessor, pod.owner != nil { return }
    if let job = pod.job, hasTurn(job, in: hook) { return }
    let owners = cluster.jobs.filter {
      hasTurn($0, in: hook) && idleTime(of: $0) ?? 0 < $0.timeout - 1
    }
    let needed = owners.map { owner in
      let pods = cluster.pods(of: owner)
      let lends = cluster.exceedsQuota(owner) && pods.contains(where: \.isRunning)
      return min(
        Self.size(of: owner, in: hook), Self.demand(of: owner, in: hook), lends ? pods.count : .max)
    }
    if needed.reduce(0, +) >= hook.limit {
      fail("\(pod.name) acquires during the turn of \(owners.map(\.name))")
    }
  }

  /// Notes that a webhook has admitted another Job, or has tried to.
  mutating func countHandover(for jobs: [ModelJob]) {
    for job in jobs { self[job].handovers += 1 }
  }

  // MARK: The passing of time

  mutating func check(_ cluster: ModelCluster, after tick: Double) {
    now = cluster.now
    let jobs = cluster.jobs.filter { !$0.hasEnded }
    for job in jobs where job.ranAt == now && cluster.pods(of: job).contains(where: \.isRunning) {
      // A try that succeeds has cost nobody a timeout.
      for (hook, time) in self[job].retriedAt where triedAt[hook] == time {
        triedAt[hook] = -.infinity
      }
      self[job].retriedAt = [:]
      self[job].gaveWayAt = nil
      self[job].turns = Set(job.hooks.map(\.identity.hookName))
      self[job].resumedAt = self[job].resumedAt ?? now
    }
    for job in jobs { checkWarning(of: job, cluster) }
    // Without a leader no Job is resumed, whichever Jobs there are.
    if now >= cluster.electedAt { checkDelays(of: jobs, by: tick, cluster) }
  }

  private mutating func checkWarning(of job: ModelJob, _ cluster: ModelCluster) {
    let calmSince = max(
      cluster.electedAt, cluster.schedulerResumesAt, cluster.kubeletResumesAt,
      cluster.webhookResumesAt)
    guard job.defect?.isReported == true, let resumedAt = self[job].resumedAt, job.ranAt == nil,
      now - max(resumedAt + cluster.controllerLag, calmSince) > 30,
      cluster.pods(of: job).allSatisfy({ $0.phase > .gated }),
      !cluster.reasons(of: job.name).contains("CannotStart")
    else { return }
    fail("\(job.name) has no warning")
  }

  /// Charges each Job that waits for the time in which only Jobs that cannot start keep the next one back.
  private mutating func checkDelays(of jobs: [ModelJob], by tick: Double, _ cluster: ModelCluster) {
    let waiting = jobs.filter { job in job.hooks.contains { isNext(job, in: $0) } }
    // A Job that has run counts as healthy for one timeout, and any Job while it waits for its first permit.
    // The leader can end that timeout a second early, because a kubelet reports the end of a run in whole seconds.
    let stuck = jobs.filter {
      let isBroken = $0.defect != nil && $0.ranAt == nil && self[$0].resumedAt != nil
      return isBroken || self[$0].gaveWayAt != nil && $0.defect != nil
        || idleTime(of: $0) ?? 0 > $0.timeout - 1
    }
    func fits(_ job: ModelJob, in hook: ModelHook) -> Bool {
      let users = jobs.filter { user in hasTurn(user, in: hook) && !stuck.contains { $0 === user } }
      let others = cluster.pods.count { pod in
        pod.job == nil && pod.phase < .ended && pod.hooks.contains { $0 === hook }
      }
      let unguarded = cluster.unguardedHolders.count
      let used = users.map { Self.demand(of: $0, in: hook) }.reduce(others + unguarded, +)
      return used + Self.size(of: job, in: hook) <= hook.limit && !cluster.isExpectingSuccessor
    }
    for hook in cluster.hooks {
      let line = waiting.filter { isNext($0, in: hook) }
      guard let first = line.min(by: { rank($0, cluster) < rank($1, cluster) }),
        fits(first, in: hook)
      else { continue }
      let culprits = stuck.filter { hasTurn($0, in: hook) }
      for job in line {
        // A delay that has only just begun has not lasted for a whole long tick.
        self[job].delay += self[job].delayedAt == now - tick ? tick : ModelCluster.tick
        self[job].delayedAt = now
        for culprit in culprits where self[culprit].gaveWayAt == nil {
          let turn = "\(culprit.name) \(self[culprit].admittedAt)"
          let idle = culprit.ranAt == nil ? 0 : idleTime(of: culprit) ?? culprit.timeout
          let left = max(culprit.timeout - idle, 0)
          self[job].culprits[turn] =
            self[job].culprits[turn] ?? left + Self.givingWayTime
        }
        if culprits.contains(where: { self[$0].gaveWayAt != nil }) {
          self[job].wasDelayedByRetry = true
        }
        checkDelay(of: job, cluster)
      }
    }
  }

  private mutating func checkDelay(of job: ModelJob, _ cluster: ModelCluster) {
    let record = self[job]
    var allowed = record.culprits.values.reduce(Self.handoverTime * Double(record.handovers + 2), +)
    if record.wasDelayedByRetry {
      let hours = ((now - job.submittedAt) / 3600).rounded(.down)
      let timeout = cluster.jobs.map(\.timeout).filter(\.isFinite).max() ?? 0
      allowed += (1 + hours) * (timeout + Self.givingWayTime)
    }
    if record.delay > allowed {
      fail("\(job.name) has waited for \(record.delay) s because of Jobs that cannot start")
    }
  }

  // MARK: Facts

  /// For how long a Job has had all its turns without running.
  private func idleTime(of job: ModelJob) -> Double? {
    self[job].resumedAt.map { now - max($0, job.ranAt ?? 0) }
  }

  private func hasTurn(_ job: ModelJob, in hook: ModelHook) -> Bool {
    let isPaused = job.isSuspended && self[job].resumedAt ?? now < now
    return !job.hasEnded && !isPaused && self[job].turns.contains(hook.identity.hookName)
  }

  /// Whether a Job waits for its first turn in a hook, and nothing else keeps it back.
  private func isNext(_ job: ModelJob, in hook: ModelHook) -> Bool {
    // One refusal can be a passing error, and is none once another Job has been refused for longer.
    let isRefused =
      refusals[job.name] != nil && refusals.values.contains { $0.upperBound - $0.lowerBound >= 2 }
    let next = job.hooks.first { !self[job].turns.contains($0.identity.hookName) }
    return next === hook && !job.hasEnded && self[job].gaveWayAt == nil && job.state != nil
      && job.defect != .paused && !isRefused
  }

  private func fitsBesideOtherPods(_ job: ModelJob, in hook: ModelHook, _ cluster: ModelCluster)
    -> Bool
  {
    let permanent = cluster.holders(of: hook).count(where: \.work.isInfinite)
    return Self.size(of: job, in: hook) + permanent <= job.length ?? hook.limit
  }

  private func rank(_ job: ModelJob, _ cluster: ModelCluster) -> (Int, Int) {
    (job.priorityClass == "urgent" ? 0 : 1, cluster.jobs.firstIndex { $0 === job } ?? 0)
  }

  private static func size(of job: ModelJob, in hook: ModelHook) -> Int {
    job.isIndexed && job.parallelism <= hook.limit ? job.parallelism : 1
  }

  private static func demand(of job: ModelJob, in hook: ModelHook) -> Int {
    min(job.parallelism, job.completions - job.finished, job.length ?? hook.limit)
  }
}
