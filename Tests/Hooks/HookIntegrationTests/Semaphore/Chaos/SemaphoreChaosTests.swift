import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Kills, freezes and restarts Pods, nodes, sidecars, webhooks and the permit store at random.
///
/// All processes are real. Each contender retries admission and gets a real sidecar once it is
/// admitted.
@Suite struct SemaphoreChaosTests {
  struct Scenario: Sendable, CustomTestStringConvertible {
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
    Scenario(permits: 2, contenders: 6, waitingShare: 3, faults: Soak.size(12, soaking: 22)),
    Scenario(permits: 3, contenders: 2, faults: Soak.size(6, soaking: 16)),
    Scenario(permits: 1, contenders: 4, waitingShare: 2, faults: 22),
    Scenario(permits: 3, contenders: 9, waitingShare: 4, faults: 22),
  ]

  @Test(arguments: Array(scenes.prefix(Soak.size(2, soaking: 4))))
  func concurrencyStaysAtTheLengthUnderFaults(_ scenario: Scenario) async throws {
    try await runScenario(scenario)
  }

  /// Ten times as many contenders as permits. Starting many sidecars takes a while, so the threshold
  /// is higher here.
  @Test func oneInTenContendersRuns() async throws {
    try await runScenario(
      Scenario(
        permits: Soak.size(3, soaking: 50), contenders: Soak.size(30, soaking: 500),
        faults: Soak.size(4, soaking: 24), staleSeconds: 6, pause: .seconds(5)))
  }

  private func runScenario(_ scenario: Scenario) async throws {
    let clock = UnixClock()
    try await withCluster {
      $0.guardWithPermits(staleAfter: scenario.staleSeconds, replicas: 2)
      $0.redis.appendOnly = true
    } _: { cluster in
      let contenders = PermitContenders(
        cluster, key: "chaos", length: scenario.permits, waitingShare: scenario.waitingShare,
        pause: scenario.pause)
      do {
        try await withThrowingDiscardingTaskGroup { group in
          defer { group.cancelAll() }
          for number in 0..<scenario.contenders {
            group.addTask {
              var random = SeededRandom(seed: scenario.seed &+ UInt64(number) &+ 1)
              await contenders.contend(as: number, using: &random)
            }
          }
          try await expectAllRun(contenders, scenario)
          var nemesis = PermitNemesis(
            to: contenders, staleAfter: .seconds(scenario.staleSeconds), seed: scenario.seed)
          try await nemesis.inject(scenario.faults)
          try await expectQuiet(contenders, scenario)
        }
        // With no Pod left, the kubelet's and the server's records describe the same period.
        for pod in contenders.livePods { try await pod.killNode() }
        try await expectNoOverlap(contenders, scenario, clock)
      } catch {
        Issue.record("\(scenario): \(error)")
      }
    }
  }

  /// Waits until the maximum number of Pods run, each holds a permit, and no permit has leaked.
  private func expectAllRun(_ contenders: PermitContenders, _ scenario: Scenario) async throws {
    let expected = min(scenario.permits, scenario.contenders)
    try await poll("\(expected) run") { () -> Bool? in
      guard contenders.running.count == expected else { return nil }
      let counts = try await contenders.cluster.rawCounts(contenders.key)
      let holders = try await contenders.cluster.rawHolders(contenders.key)
      let running = Set(contenders.running.map(\.uid))
      // The running Pods may differ from the holders: a reclaimed Pod has not noticed yet, and its
      // replacement has not started.
      guard running.count == expected, running.isSubset(of: holders),
        counts.queue + counts.inFlight == scenario.permits
      else { return nil }
      // Stale permits are reclaimed by the next request.
      return scenario.contenders < scenario.permits || counts.inFlight == expected ? true : nil
    }
  }

  /// Like `expectAllRun`, and checks it again after every refused contender has retried.
  private func expectQuiet(_ contenders: PermitContenders, _ scenario: Scenario) async throws {
    try await expectAllRun(contenders, scenario)
    // The other contenders' Pods exist and are waiting.
    let retrying = scenario.contenders - contenders.livePods.count
    let requestedAt = contenders.refusals
    try await eventually("\(retrying) ask again") {
      contenders.refusals >= requestedAt + retrying ? true : nil
    }
    try await expectAllRun(contenders, scenario)
  }

  private func expectNoOverlap(
    _ contenders: PermitContenders, _ scenario: Scenario, _ clock: UnixClock
  ) async throws {
    let about = "\(LocalCluster.semaphorePrefix)semaphore/team-a/\(contenders.key)"
    let reclaimed = try await contenders.cluster.redisCLI(
      contenders.cluster.queue, "HGET", about, "reclaimed")
    let history = PermitHistory(
      of: "team-a/\(contenders.key)", prefix: LocalCluster.semaphorePrefix,
      in: try AppendOnlyFile.commands(of: contenders.cluster.queue))
    #expect(
      history.peak == scenario.permits && history.peakInFlight <= scenario.permits, "\(scenario)")
    // The history contains every reclaim that the server counted, and none was premature.
    #expect(history.reclaimed.count >= Int(reclaimed.first ?? "") ?? 0, "\(scenario)")
    #expect(
      history.reclaimedAlive(threshold: Double(scenario.staleSeconds)).isEmpty, "\(scenario)")
    let overlaps = Overlaps(of: contenders.pods, length: scenario.permits, history, clock)
    #expect(overlaps.unpermitted.isEmpty, "\(scenario)")
    #expect(overlaps.overruns.isEmpty, "\(scenario)")
    #expect(contenders.violations.isEmpty, "\(scenario)")
    // Otherwise the run tested nothing.
    #expect(contenders.pods.count > min(scenario.permits, scenario.contenders), "\(scenario)")
  }
}
