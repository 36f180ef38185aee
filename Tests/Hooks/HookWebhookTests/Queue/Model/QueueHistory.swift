import PodContract
import TestSupport

/// A random history of one key: Jobs of each shape and priority, and mishaps between them.
final class QueueHistory {
  enum Mishap: CaseIterable {
    case pausedJobs, brokenJobs, refusedUpdates, evictions, severalPods, changedLimits,
      leaderChanges
    case lag, otherPods, stalledWatches, unreachableHook, bothHooks, replacedHolders
    case quota, nodeCapacity, preemption, slowStarts, deadlines, crashes
    /// Two ordinary Jobs always wait, for hours, and a broken Job is repaired.
    case busyKey
  }

  /// The start timeout of most Jobs, in seconds. Each mishap that passes is shorter.
  private static let timeout = 120

  private let mishaps: Set<Mishap>
  private let cluster: ModelCluster
  private let lowestLimit: Int
  private var random: SeededRandom

  init(seed: UInt64, mishaps: Set<Mishap>) throws {
    var random = SeededRandom(seed: seed)
    lowestLimit = .random(in: 1...3, using: &random)
    let hasBoth = mishaps.contains(.bothHooks) && (mishaps.count <= 2 || .random(using: &random))
    let isLock = !hasBoth && lowestLimit == 1 && .random(using: &random)
    cluster = try ModelCluster(limit: isLock ? nil : lowestLimit, hasLock: hasBoth, seed: seed)
    cluster.ignoresArrivals = .random(using: &random)
    if !isLock { cluster.hooks.last?.setLimit(lowestLimit) }
    if mishaps.contains(.lag) {
      cluster.controllerLag = [0, 1, 3, 12].randomElement(using: &random) ?? 0
      cluster.staleness = 0.2
      cluster.statusLag = seed.isMultiple(of: 2) ? 1.5 : 0
    }
    if mishaps.contains(.quota) { cluster.quota = .random(in: 1...lowestLimit + 1, using: &random) }
    cluster.gpus = .random(in: 1...lowestLimit, using: &random)
    self.mishaps = mishaps
    self.random = random
  }

  /// Returns the first promise of the queue that is broken, if any.
  func run() async throws -> String? {
    for number in 0..<Int.random(in: 3...10, using: &random) {
      cluster.submit(job("job\(number)"))
      guard Bool.random(using: &random) else { continue }
      try await disturb()
    }
    for _ in 0..<Int.random(in: 0...6, using: &random) { try await disturb() }
    if mishaps.contains(.busyKey) { try await keepBusy() }
    // A Job whose deadline is shorter than its timeout ends even if it cannot start.
    func left() -> [ModelJob] {
      cluster.jobs.filter {
        !$0.hasEnded && (canStart($0) || $0.deadline ?? .infinity < $0.timeout)
      }
    }
    try await cluster.run(within: 12_000) { left().isEmpty || cluster.checker.violation != nil }
    if !left().isEmpty { cluster.checker.fail("\(left().map(\.name)) never end") }
    for job in cluster.jobs where job.hasExpired && job.defect == nil {
      cluster.checker.fail("\(job.name) has failed by its deadline")
    }
    return cluster.checker.violation
  }

  /// False also if a broken Job of another key has the quota, as it would without any hook.
  private func canStart(_ job: ModelJob) -> Bool {
    let isSquatted = cluster.jobs.contains { other in
      other.defect != nil && !cluster.pods(of: other).isEmpty
        && !other.hooks.contains { hook in job.hooks.contains { $0 === hook } }
    }
    return job.defect == nil && !(isSquatted && cluster.exceedsQuota(job))
  }

  private func chance(_ mishap: Mishap, oneIn count: Int) -> Bool {
    mishaps.contains(mishap) && Int.random(in: 0..<count, using: &random) == 0
  }

  private func job(_ name: String) -> ModelJob {
    let hooks = cluster.hooks.filter { _ in Int.random(in: 0..<4, using: &random) > 0 }
    var job = ModelJob(name)
    // Kubernetes itself cannot start an Indexed Job's Pods together unless they fit the quota.
    let largest = hooks.count == 1 && hooks[0].identity.isLock ? 1 : min(lowestLimit, cluster.quota)
    if chance(.evictions, oneIn: 2) || chance(.busyKey, oneIn: 4) {
      job = .indexed(name, pods: .random(in: 1...largest, using: &random))
    } else if chance(.severalPods, oneIn: 8) {
      // It exceeds every limit.
      job = .indexed(name, pods: lowestLimit + 3)
    } else if chance(.severalPods, oneIn: 3) {
      job.parallelism = .random(in: 1...3, using: &random)
      job.completions = .random(in: 2...4, using: &random)
    }
    job.hooks = hooks
    job.startTimeout = Self.timeout
    job.seconds = .random(in: 0.5...(job.completions > 3 ? 2 : 14), using: &random)
    job.priorityClass = Int.random(in: 0..<5, using: &random) == 0 ? "urgent" : nil
    let rarity = mishaps.count > 2 ? 3 : 1
    if job.parallelism == 1 {
      if chance(.nodeCapacity, oneIn: rarity) { job.placement = .gpu }
      if chance(.nodeCapacity, oneIn: 3 * rarity) { job.placement = .newNode }
      if chance(.preemption, oneIn: 2 * rarity) { job.placement = .preemption }
    }
    if chance(.slowStarts, oneIn: 2 * rarity) {
      job.startSeconds = .random(in: 5...40, using: &random)
    }
    if chance(.crashes, oneIn: 2 * rarity) {
      job.crashes = .random(in: 1...6, using: &random)
      job.restartsInPlace = .random(using: &random)
    }
    if chance(.pausedJobs, oneIn: 3 * rarity) { job.defect = .paused }
    if chance(.refusedUpdates, oneIn: 2 * rarity) { job.defect = .immutable }
    let breaks: [Mishap] = [.brokenJobs, .quota, .deadlines, .busyKey, .bothHooks]
    if !mishaps.isDisjoint(with: breaks), Int.random(in: 0...rarity + 1, using: &random) == 0 {
      job.defect = ModelJob.Defect.hidden.randomElement(using: &random)
      if chance(.deadlines, oneIn: rarity) {
        job.deadline = [30, 200].randomElement(using: &random)
      }
    } else if mishaps == [.deadlines] {
      job.deadline = 30
    }
    return job
  }

  private func disturb() async throws {
    try await cluster.run(seconds: .random(in: 0...30, using: &random))
    let hook = cluster.hooks[cluster.hooks.count - 1]
    let pause = Double.random(in: 0...Double(Self.timeout) / 4, using: &random)
    // No rule can give two Jobs their missing Pods once the limit is below what they have begun with.
    let hasMissingPods = cluster.jobs.contains { job in
      job.isIndexed && !job.isSuspended
        && cluster.pods(of: job).count(where: \.isRunning) + job.finished < job.parallelism
    }
    switch Mishap.allCases.filter(mishaps.contains).randomElement(using: &random) {
    case .evictions where cluster.holders(of: hook).count <= hook.limit:
      for pod in cluster.pods where pod.isRunning && Bool.random(using: &random) {
        try await cluster.evict(pod)
      }
    case .changedLimits where !hook.identity.isLock && !hasMissingPods:
      hook.setLimit(lowestLimit + .random(in: 0...2, using: &random))
    case .leaderChanges: cluster.changeLeader(taking: .random(in: 0...20, using: &random))
    case .otherPods:
      cluster.deploy(
        "pod\(cluster.now)-\(cluster.pods.count)", seconds: .random(in: 1...20, using: &random))
    case .replacedHolders: try await replaceHolder(of: hook, after: pause)
    case .stalledWatches where !cluster.isLagging:
      cluster.schedulerResumesAt = cluster.now + pause
      cluster.kubeletResumesAt = cluster.now + .random(in: 0...pause, using: &random)
    case .unreachableHook where !cluster.isLagging: cluster.webhookResumesAt = cluster.now + pause
    default: break
    }
  }

  /// Lets a StatefulSet hold the key, replaces its Pod, and scales it to zero.
  private func replaceHolder(of hook: ModelHook, after pause: Double) async throws {
    func deploy() -> ModelPod {
      let pod = cluster.deploy("db-\(cluster.now)-\(cluster.pods.count)", of: ("StatefulSet", "db"))
      pod.hooks = [hook]
      return pod
    }
    cluster.replicas = 1
    var pod = deploy()
    if try await cluster.run(within: 200, until: { pod.isRunning }) {
      try await cluster.run(seconds: 3)
      try await cluster.delete(pod)
      cluster.isExpectingSuccessor = true
      try await cluster.run(seconds: pause)
      pod = deploy()
      // Pods that wait on their nodes are not in the queue, and the store serves them in their order.
      let others = cluster.pods.filter { !$0.wasGated && $0.work.isFinite && $0.phase < .ended }
      let limit = others.reduce(5 + max(cluster.electedAt - cluster.now, 0)) { $0 + $1.work + 3 }
      if try await !cluster.run(within: limit, until: { pod.isRunning }) {
        cluster.checker.fail("\(pod.name) waits, although it replaces a holder")
      }
      cluster.isExpectingSuccessor = false
    }
    cluster.replicas = 0
    try await cluster.delete(pod)
    try await cluster.run(seconds: 3)
  }

  /// Keeps two ordinary Jobs waiting until a Job that has given way and is then repaired has run.
  private func keepBusy() async throws {
    let broken = cluster.jobs.filter { ModelJob.Defect.hidden.contains($0.defect ?? .paused) }
    guard let chosen = broken.filter({ $0.deadline == nil }).randomElement(using: &random) else {
      return
    }
    // A Job is not repaired as long as the Jobs that run leave no quota for its permit.
    cluster.quota = max(cluster.quota, cluster.hooks.map(\.limit).reduce(0, +))
    let length = Double.random(in: 200...700, using: &random)
    let end =
      cluster.now + Double(cluster.jobs.count + 1) * (3600 + 2 * length + Double(Self.timeout))
    var busy: [ModelJob] = []
    while chosen.ranAt == nil, cluster.now < end, cluster.checker.violation == nil {
      for job in busy where job.hasEnded { try await cluster.delete(job) }
      busy.removeAll(where: \.hasEnded)
      while busy.count(where: \.isSuspended) < 2 + lowestLimit {
        busy.append(ModelJob("busy\(cluster.now)-\(busy.count)") { $0.seconds = length })
        cluster.submit(busy[busy.count - 1])
      }
      let hasBeenTried = chosen.resumptions > 0 && (chosen.isSuspended || cluster.now > 3000)
      if hasBeenTried, chosen.defect != nil { cluster.repair(chosen) }
      try await cluster.run(seconds: 60)
      if chance(.leaderChanges, oneIn: 20) { cluster.changeLeader(taking: 5) }
    }
    if chosen.ranAt == nil { cluster.checker.fail("\(chosen.name) starves after its repair") }
    for job in busy where job.isSuspended { try await cluster.delete(job) }
  }
}
