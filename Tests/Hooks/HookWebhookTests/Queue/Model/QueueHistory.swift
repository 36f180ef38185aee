import TestSupport

/// A random history of one key: Jobs of each shape and priority, and mishaps between them.
struct QueueHistory {
  enum Mishap: CaseIterable {
    case pausedJobs, brokenJobs, lateNode, refusedUpdates, evictions, severalPods
    case changedLimits, leaderChanges, lag, otherPods, stalledWatches, unreachableHook
  }

  let seed: UInt64
  let mishaps: Set<Mishap>

  /// Returns the first promise of the queue that is broken, if any.
  func run() async throws -> String? {
    var random = SeededRandom(seed: seed)
    let lowest = Int.random(in: 1...3, using: &random)
    let isLock = lowest == 1 && Bool.random(using: &random)
    let cluster = try ModelCluster(limit: isLock ? nil : lowest, seed: seed)
    cluster.ignoresArrivals = isLock && Bool.random(using: &random)
    if !isLock { cluster.setLimit(lowest) }
    if mishaps.contains(.lag) {
      cluster.controllerLag = [0, 1, 3, 12, 25].randomElement(using: &random) ?? 0
      cluster.staleness = 0.2
    }
    for number in 0..<Int.random(in: 3...10, using: &random) {
      cluster.submit(job("job\(number)", lowestLimit: lowest, &random))
      guard Bool.random(using: &random) else { continue }
      try await cluster.run(seconds: .random(in: 0...12, using: &random))
      try await disturb(cluster, isLock: isLock, lowestLimit: lowest, &random)
    }
    for _ in 0..<Int.random(in: 0...6, using: &random) {
      try await cluster.run(seconds: .random(in: 0...12, using: &random))
      try await disturb(cluster, isLock: isLock, lowestLimit: lowest, &random)
    }
    cluster.hasLateNode = true
    var left: [ModelJob] {
      cluster.jobs.filter { !$0.isComplete && ($0.defect == nil || $0.defect == .needsNode) }
    }
    try await cluster.run(within: 1500) { left.isEmpty || cluster.checker.violation != nil }
    if !left.isEmpty { cluster.checker.fail("\(left.map(\.name)) never end") }
    return cluster.checker.violation
  }

  private func job(_ name: String, lowestLimit: Int, _ random: inout SeededRandom) -> ModelJob {
    func chance(_ mishap: Mishap, oneIn count: Int) -> Bool {
      mishaps.contains(mishap) && Int.random(in: 0..<count, using: &random) == 0
    }
    var job = ModelJob(name)
    if chance(.evictions, oneIn: 2) {
      job = .indexed(name, pods: .random(in: 1...lowestLimit, using: &random))
    } else if chance(.severalPods, oneIn: 8) {
      // It exceeds every limit.
      job = .indexed(name, pods: lowestLimit + 3)
    } else if chance(.severalPods, oneIn: 3) {
      job.parallelism = .random(in: 1...3, using: &random)
      job.completions = .random(in: 2...4, using: &random)
    }
    job.seconds = .random(in: 0.5...(job.completions > 3 ? 2 : 14), using: &random)
    job.priorityClass = Int.random(in: 0..<5, using: &random) == 0 ? "urgent" : nil
    // The bar must hold in the store, or the hook must not suspend it.
    job.hasOldSidecar = chance(.lag, oneIn: 10)
    let rarity = mishaps.count > 1 ? 4 : 1
    let broken: [ModelJob.Defect] = [
      .noServiceAccount, .unschedulable, .noScheduler, .noKubelet, .noVolume, .wrongImage,
    ]
    if chance(.pausedJobs, oneIn: 3 * rarity) { job.defect = .paused }
    if chance(.refusedUpdates, oneIn: 2 * rarity) { job.defect = .immutable }
    if chance(.lateNode, oneIn: 1 + rarity) { job.defect = .needsNode }
    if chance(.brokenJobs, oneIn: 1 + rarity) { job.defect = broken.randomElement(using: &random) }
    return job
  }

  private func disturb(
    _ cluster: ModelCluster, isLock: Bool, lowestLimit: Int, _ random: inout SeededRandom
  ) async throws {
    // No rule can give two Jobs their missing Pods once the limit is below what they have begun with.
    let hasMissingPods = cluster.jobs.contains { job in
      job.isIndexed && !job.isSuspended
        && cluster.pods(of: job).count(where: \.isRunning) + job.finished < job.parallelism
    }
    switch Mishap.allCases.filter(mishaps.contains).randomElement(using: &random) {
    case .evictions where cluster.holders.count <= cluster.limit:
      for pod in cluster.pods where pod.isRunning && Bool.random(using: &random) {
        try await cluster.evict(pod)
      }
    case .changedLimits where !isLock && !hasMissingPods:
      cluster.setLimit(lowestLimit + .random(in: 0...2, using: &random))
    case .leaderChanges: cluster.changeLeader(taking: .random(in: 0...25, using: &random))
    case .lateNode:
      cluster.hasLateNode = cluster.hasLateNode || Int.random(in: 0..<4, using: &random) == 0
    case .otherPods:
      cluster.deploy(
        "pod\(cluster.now)-\(cluster.pods.count)", seconds: .random(in: 1...20, using: &random))
    case .stalledWatches where !cluster.isLagging:
      cluster.schedulerResumesAt = cluster.now + .random(in: 0...100, using: &random)
      cluster.kubeletResumesAt = cluster.now + .random(in: 0...100, using: &random)
    case .unreachableHook where cluster.now >= cluster.webhookResumesAt:
      cluster.webhookResumesAt = cluster.now + .random(in: 0...400, using: &random)
    default: break
    }
  }
}
