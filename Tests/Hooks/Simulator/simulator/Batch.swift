import Core

/// The phase of a seed in which Jobs queue for the ReplicaSet's key: first in a healthy cluster, and
/// then under faults of any kind.
struct Batch {
  /// What a Job may take besides its work, in a healthy cluster.
  private static let startTime = Duration.seconds(4)
  /// What a Job that cannot run may cost.
  private static let stallTime = JobController.startTimeout + .seconds(2)

  private let cluster: Cluster
  private let controller: JobController

  private var world: World { cluster.world }
  private var scenario: Scenario { cluster.scenario }

  init(_ cluster: Cluster) {
    self.cluster = cluster
    controller = JobController(cluster)
  }

  /// - Parameter injectFaults: Returns once all its faults are over.
  func run(injectFaults: () async throws -> Void) async throws {
    let jobs = world.scheduler.spawn { [controller] in await controller.run() }
    defer { jobs.cancel() }
    try await queueBehindHolders()
    try await drain(allowing: .zero)
    cluster.replicas = oneOf(0, 0, scenario.limit - 1, scenario.replicas)
    controller.isClusterHealthy = false
    let submissions = world.scheduler.spawn { try? await keepSubmitting() }
    defer { submissions.cancel() }
    try await injectFaults()
    submissions.cancel()
    // A Job's Pod can wait for two minutes for a watch to resume, or for its bar to end.
    let expiry = max(scenario.lifetime, scenario.tolerance, scenario.claimTTL, .seconds(120))
    try await drain(allowing: expiry + .seconds(30))
    cluster.replicas = scenario.replicas
  }

  private func sleep(_ duration: Duration) async throws {
    try await world.scheduler.sleep(for: duration)
  }

  private func queueBehindHolders() async throws {
    world.timeline.record("simulator", "Jobs queue behind the holders")
    for _ in 0..<Int.random(in: 3...8) {
      let defect =
        Bool.random(probability: 0.1) ? JobController.Defect.allCases.randomElement() : nil
      let size =
        defect == nil && .random(probability: 0.25) ? Int.random(in: 1...scenario.limit) : 1
      await controller.submit(defect: defect, size: size)
      try await sleep(.random(seconds: 0.01...2))
    }
    try await sleep(.seconds(5))
    for job in controller.jobs where !controller.isSuspended(job) {
      world.fail("\(job.name) is not suspended, although nothing is free")
    }
  }

  /// Jobs are at least a second apart, because after a new list, the order within a second
  /// rests on the webhooks' clocks.
  private func keepSubmitting() async throws {
    while true {
      try await sleep(.random(seconds: 1.1...12))
      if controller.jobs.count < 8 {
        await controller.submit()
      } else if .random(probability: 0.3), let job = controller.jobs.randomElement() {
        controller.delete(job)
      }
    }
  }

  /// Scales the ReplicaSet to zero, and expects every Job to complete that can.
  private func drain(allowing recovery: Duration) async throws {
    world.timeline.record("simulator", "the ReplicaSet makes way for the Jobs")
    let defects = controller.jobs.count { $0.defect != nil }
    // Single Jobs run side by side, except for the last one before an Indexed Job or the end.
    let times = controller.jobs.map {
      ($0.work + Self.startTime) / ($0.size > 1 ? 1 : scenario.limit)
    }
    let idleTime = controller.jobs.map(\.work).max().map { $0 + Self.startTime } ?? .zero
    let idleCount = scenario.limit > 1 ? controller.jobs.count { $0.size > 1 } + 1 : 0
    let limit =
      recovery + Self.startTime + Self.stallTime * defects
      + times.reduce(.zero, +) + idleTime * idleCount
    let deadline = world.now + limit
    cluster.replicas = 0
    repeat {
      for pod in cluster.activePods.reversed() {
        cluster.api.delete(pod: pod.name, isForced: false)
      }
      try await sleep(.seconds(1))
    } while world.now < deadline && controller.jobs.contains { $0.defect == nil }
    let late = controller.jobs.filter { $0.defect == nil }.map(\.name)
    if !late.isEmpty {
      world.fail("\(late.joined(separator: " and ")) must be complete after \(limit.inSeconds) s")
    }
    for job in controller.jobs { controller.delete(job) }
  }
}
