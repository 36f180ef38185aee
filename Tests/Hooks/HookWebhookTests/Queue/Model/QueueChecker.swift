/// Checks what docs/concepts/queue.md promises, from what really happens in a ``ModelCluster``.
struct QueueChecker {
  /// What an entry that cannot start may cost each one behind it.
  private static let delayPerDefect = 15.0
  /// An older sidecar gives way after 15 seconds instead of 8.
  private static let delayOfOldSidecar = 7.0
  /// What a handover may take while the cache is stale.
  private static let handoverTime = 1.5

  /// The first promise that was broken.
  private(set) var violation: String?
  /// For how long each Job has waited, although the first one that can start would have fitted.
  private var idleTimes: [String: Double] = [:]
  /// The part of that time for which each entry that cannot start is to blame, by both names.
  private var delays: [[String]: Double] = [:]
  /// The names of the Jobs, in the order of their resumptions.
  private var resumptions: [String] = []
  /// Since when each Job has been resumed in vain, although all permits are held.
  private var exposedSince: [String: Double] = [:]
  private var epoch = (electedAt: 0.0, hasLateNode: false, lateStarts: 0)
  private var now = 0.0

  mutating func fail(_ message: String) { violation = violation ?? "\(now) s: \(message)" }

  mutating func checkSuspension(of job: ModelJob) {
    if job.ranAt != nil { fail("\(job.name) is suspended, although it has run") }
  }

  mutating func checkResumption(of job: ModelJob, _ cluster: ModelCluster) {
    resumptions.append(job.name)
    if job.hasStartTime { fail("\(job.name) is resumed with the deadline of its last attempt") }
    let begun = cluster.jobs.filter { $0.ranAt.map { cluster.now - $0 < 25 } == true }
    let missing = begun.reduce(0) { $0 + Self.missingPermits(of: $1, cluster) }
    if missing > 0, cluster.holders.count + missing >= cluster.limit {
      fail("\(job.name) is resumed during the turn of \(begun.map(\.name))")
    }
    guard job.defect == nil, cluster.pods.allSatisfy(\.work.isFinite) else { return }
    let position = cluster.jobs.firstIndex { $0 === job } ?? 0
    for (index, other) in cluster.jobs.enumerated()
    where other.defect == nil && other.isSuspended && other.namespace == job.namespace
      && other.otherLabels.isEmpty && cluster.now - other.submittedAt > 3
    {
      // One whose suspension is under way cannot be resumed yet, but a permit must be left for it.
      if other.hasStartTime, cluster.holders.count + missing + 2 <= cluster.limit { continue }
      if Self.rank(other, at: index) < Self.rank(job, at: position) {
        fail("\(job.name) is resumed before \(other.name)")
      }
    }
  }

  mutating func checkTick(_ cluster: ModelCluster) {
    now = cluster.now
    // A new leader and a new node each give the entries that were passed over another try. The hook
    // learns of the node when one of those gets it, which can be much later.
    let lateStarts = cluster.jobs.count {
      $0.defect == .needsNode && $0.resumptions > 1 && $0.ranAt != nil
    }
    if epoch != (cluster.electedAt, cluster.hasLateNode, lateStarts) || now < cluster.electedAt {
      epoch = (cluster.electedAt, cluster.hasLateNode, lateStarts)
      idleTimes = [:]
      delays = [:]
      exposedSince = [:]
    }
    checkExposure(cluster)
    checkDelay(cluster)
  }

  private mutating func checkExposure(_ cluster: ModelCluster) {
    let isFull = cluster.holders.count >= cluster.limit
    for job in cluster.jobs where job.ranAt == nil && !job.hasOldSidecar {
      let pods = cluster.pods(of: job)
      let isExposed =
        isFull && (!job.isSuspended || !pods.isEmpty) && pods.allSatisfy { $0.token == nil }
      exposedSince[job.name] = isExposed ? exposedSince[job.name] ?? now : nil
      if now - (exposedSince[job.name] ?? now) > 5 + 2 * cluster.controllerLag {
        fail("\(job.name) keeps a Pod or a running deadline, although all permits are held")
      }
    }
  }

  private mutating func checkDelay(_ cluster: ModelCluster) {
    func canStart(_ job: ModelJob) -> Bool {
      job.defect == nil || job.defect == .needsNode && cluster.hasLateNode
    }
    let waiting = cluster.jobs.enumerated().filter {
      $1.defect == nil && $1.isSuspended && $1.otherLabels.isEmpty
    }
    guard let first = waiting.min(by: { Self.rank($0.1, at: $0.0) < Self.rank($1.1, at: $1.0) })?.1,
      !cluster.isLagging,
      cluster.pods.allSatisfy({ $0.job != nil || $0.phase == .succeeded })
    else { return }
    // A holder whose image cannot be pulled counts as idle, and a Job that keeps its turn does not.
    let active = cluster.jobs.filter {
      canStart($0) && !$0.isSuspended || $0.ranAt.map { now - $0 <= 31 } == true
    }
    let used =
      cluster.holders.count { !$0.isFailing }
      + active.reduce(0) { $0 + Self.missingPermits(of: $1, cluster) }
    func fits(_ job: ModelJob) -> Bool {
      let size = job.isIndexed && job.parallelism <= cluster.limit ? job.parallelism : 1
      return used + size <= cluster.limit
    }
    guard fits(first) else { return }
    // An earlier Job that needs several permits keeps the free ones until it has enough.
    let isCollecting = cluster.jobs.enumerated().sorted {
      Self.rank($0.1, at: $0.0) < Self.rank($1.1, at: $1.0)
    }.prefix { $1 !== first }.contains { $1.isSuspended && !fits($1) }
    if isCollecting { return }
    // Of the Jobs that cannot start, the one that was resumed last has the turn.
    let culprit = resumptions.reversed().lazy
      .compactMap { name in cluster.jobs.first { $0.name == name } }
      .first { !$0.isSuspended && !canStart($0) }
    let defects = Double(cluster.jobs.count { $0.defect != nil || !$0.otherLabels.isEmpty })
    let allowed =
      Self.delayPerDefect * defects + Self.handoverTime * (Double(cluster.jobs.count) - defects)
    for (_, job) in waiting {
      idleTimes[job.name, default: 0] += ModelCluster.tick
      if idleTimes[job.name, default: 0] > allowed {
        fail("\(job.name) has waited for a free key for over \(allowed) s")
      }
      guard let culprit else { continue }
      let limit = Self.delayPerDefect + (culprit.hasOldSidecar ? Self.delayOfOldSidecar : 0)
      delays[[culprit.name, job.name], default: 0] += ModelCluster.tick
      if delays[[culprit.name, job.name], default: 0] > limit {
        fail("\(culprit.name) has delayed \(job.name) for over \(limit) s")
      }
    }
  }

  private static func missingPermits(of job: ModelJob, _ cluster: ModelCluster) -> Int {
    let wanted = min(job.parallelism, job.completions - job.finished, job.length ?? cluster.limit)
    return max(wanted - cluster.pods(of: job).count { $0.token != nil }, 0)
  }

  private static func rank(_ job: ModelJob, at index: Int) -> (Int, Int) {
    (job.priorityClass == "urgent" ? 0 : 1, index)
  }
}
