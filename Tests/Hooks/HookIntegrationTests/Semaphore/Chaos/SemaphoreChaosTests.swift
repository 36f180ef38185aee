import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Kills, freezes and restarts Pods, nodes, sidecars, webhooks and the permit store at random.
///
/// All processes are real. Each contender retries admission and gets a real sidecar once it is
/// admitted.
@Suite struct SemaphoreChaosTests {
  struct Scene: Sendable, CustomTestStringConvertible {
    let permits: Int
    let contenders: Int
    /// Every n-th contender uses `policy: wait`; 0 means none.
    var waitingShare = 0
    let faults: Int
    var staleSeconds = 3
    var pause = Duration.milliseconds(Soak.size(1000, soaking: 300))
    var seed: UInt64 { faultSeed &+ UInt64(contenders) }

    var testDescription: String {
      "\(permits) permits, \(contenders) contenders, FAULT_SEED=\(faultSeed)"
    }
  }

  private static let scenes = [
    Scene(permits: 2, contenders: 6, waitingShare: 3, faults: Soak.size(12, soaking: 22)),
    Scene(permits: 3, contenders: 2, faults: Soak.size(6, soaking: 16)),
    Scene(permits: 1, contenders: 4, waitingShare: 2, faults: 22),
    Scene(permits: 3, contenders: 9, waitingShare: 4, faults: 22),
  ]

  @Test(arguments: Array(scenes.prefix(Soak.size(2, soaking: 4))))
  func neverTooManyAndNeverTooFew(_ scene: Scene) async throws { try await play(scene) }

  /// Ten times as many contenders as permits. Starting many sidecars takes a while, so the threshold
  /// is higher here.
  @Test func oneInTenContendersRuns() async throws {
    try await play(
      Scene(
        permits: Soak.size(3, soaking: 50), contenders: Soak.size(30, soaking: 500),
        faults: Soak.size(4, soaking: 24), staleSeconds: 6, pause: .seconds(5)))
  }

  private func play(_ scene: Scene) async throws {
    let clock = UnixClock()
    try await withCluster {
      $0.guardWithPermits(staleAfter: scene.staleSeconds, replicas: 2)
      $0.redis.appendOnly = true
    } _: { cluster in
      let contenders = PermitContenders(
        cluster, key: "chaos", length: scene.permits, waitingShare: scene.waitingShare,
        pause: scene.pause)
      do {
        try await withThrowingDiscardingTaskGroup { group in
          defer { group.cancelAll() }
          for number in 0..<scene.contenders {
            group.addTask {
              var random = SeededRandom(seed: scene.seed &+ UInt64(number) &+ 1)
              await contenders.contend(as: number, using: &random)
            }
          }
          try await expectAllRun(contenders, scene)
          var mischief = PermitNemesis(
            to: contenders, staleAfter: .seconds(scene.staleSeconds), seed: scene.seed)
          try await mischief.inject(scene.faults)
          try await expectQuiet(contenders, scene)
        }
        // With no Pod left, the kubelet's and the server's records describe the same period.
        for pod in contenders.livePods { try await pod.killNode() }
        try await expectNoOverlap(contenders, scene, clock)
      } catch {
        Issue.record("\(scene): \(error)")
      }
    }
  }

  /// Waits until the maximum number of Pods run, each holds a permit, and no permit has leaked.
  private func expectAllRun(_ contenders: PermitContenders, _ scene: Scene) async throws {
    let expected = min(scene.permits, scene.contenders)
    try await poll("\(expected) run") { () -> Bool? in
      guard contenders.running.count == expected else { return nil }
      let counts = try await contenders.cluster.rawCounts(contenders.key)
      let holders = try await contenders.cluster.rawHolders(contenders.key)
      let running = Set(contenders.running.map(\.uid))
      // The running Pods may differ from the holders: a reclaimed Pod has not noticed yet, and its
      // replacement has not started.
      guard running.count == expected, running.isSubset(of: holders),
        counts.queue + counts.inFlight == scene.permits
      else { return nil }
      // Stale permits are reclaimed by the next request.
      return scene.contenders < scene.permits || counts.inFlight == expected ? true : nil
    }
  }

  /// Like `expectAllRun`, and checks it again after every refused contender has retried.
  private func expectQuiet(_ contenders: PermitContenders, _ scene: Scene) async throws {
    try await expectAllRun(contenders, scene)
    // The other contenders' Pods exist and are waiting.
    let retrying = scene.contenders - contenders.livePods.count
    let requestedAt = contenders.refusals
    try await eventually("\(retrying) ask again") {
      contenders.refusals >= requestedAt + retrying ? true : nil
    }
    try await expectAllRun(contenders, scene)
  }

  private func expectNoOverlap(
    _ contenders: PermitContenders, _ scene: Scene, _ clock: UnixClock
  ) async throws {
    let about = "\(LocalCluster.semaphorePrefix)semaphore/team-a/\(contenders.key)"
    let reclaimed = try await contenders.cluster.redisCLI(
      contenders.cluster.queue, "HGET", about, "reclaimed")
    let history = PermitHistory(
      of: "team-a/\(contenders.key)", prefix: LocalCluster.semaphorePrefix,
      in: try AppendOnlyFile.commands(of: contenders.cluster.queue))
    #expect(history.peak == scene.permits && history.peakInFlight <= scene.permits, "\(scene)")
    // The history contains every reclaim that the server counted, and none was premature.
    #expect(history.reclaimed.count >= Int(reclaimed.first ?? "") ?? 0, "\(scene)")
    #expect(
      history.reclaimedAlive(threshold: Double(scene.staleSeconds)).isEmpty, "\(scene)")
    let overlaps = Overlaps(of: contenders.pods, length: scene.permits, history, clock)
    #expect(overlaps.unpermitted.isEmpty, "\(scene)")
    #expect(overlaps.overruns.isEmpty, "\(scene)")
    #expect(contenders.violations.isEmpty, "\(scene)")
    // Otherwise the run tested nothing.
    #expect(contenders.pods.count > min(scene.permits, scene.contenders), "\(scene)")
  }
}
