import LocalKubelet
import LocalServers
import LockHistories
import TestSupport
import Testing

/// Of the Pods that share a key at most one runs, whatever fails: Pods, nodes, sidecars, webhooks, the
/// store's servers and the connections to them.
///
/// A minute in every run, ten with `make faults`. `FAULT_SEED=…` repeats the schedule that a failure
/// names.
@Suite struct LockFaultTests {
  enum Store: CaseIterable { case threeRedis, fiveRedis, threeEtcd }

  struct Scene: Sendable, CustomTestStringConvertible {
    let store: Store
    let seed: UInt64

    var members: Int { store == .fiveRedis ? 5 : 3 }
    var testDescription: String { "\(store), FAULT_SEED=\(seed)" }
  }

  /// The sidecar gives up a third of the lease before its end, and the kubelet ends an application that
  /// does not end by itself after two seconds.
  private static let bound = FreezeBound(
    margin: .seconds(Contenders.expiration) / 3, stopping: .seconds(2))

  @Test(arguments: Store.allCases.map { Scene(store: $0, seed: faultSeed) })
  func noTwoPodsAtOnce(_ scene: Scene) async throws {
    try await ConnectionRelay.with(scene.members) { relays in
      try await withCluster {
        $0.redisCount = scene.store == .threeEtcd ? 0 : scene.members
        $0.etcdCount = scene.store == .threeEtcd ? scene.members : 0
        $0.redis.appendOnly = true
        $0.storePort = { port in relays.first { $0.lead(to: port) }?.port ?? port }
        // What a Pod that died before its hand-over leaves behind is soon over.
        $0.hooks = [.init(.exactlyOne, arguments: ["--claim-seconds", "5"], replicas: 2)]
        $0.kubelet.probePeriod = .milliseconds(100)
      } _: { cluster in
        let clock = try await cluster.processes.wrongClock(offBy: 3600, after: .seconds(1))
        let contenders = Contenders(cluster, jumpingClock: clock)
        try await disturb(contenders, relays, scene)
        await #expect(throws: Never.self) { try await expectSuccessor(contenders) }
        let history = contenders.history
        #expect(history.findings(Self.bound).isEmpty, "\(scene.testDescription)")
        #expect(contenders.faults.isEmpty, "\(scene.testDescription)")
        // Otherwise nothing was tried.
        #expect(history.runs.count >= Soak.size(5, soaking: 50), "\(scene.testDescription)")
        #expect(history.writes.count > history.runs.count, "\(scene.testDescription)")
      }
    }
  }

  /// Lets Pods contend while things fail; at the end everything is whole, and no Pod is left.
  private func disturb(
    _ contenders: Contenders, _ relays: [ConnectionRelay], _ scene: Scene
  ) async throws {
    let end = ContinuousClock.now + .seconds(Soak.size(60, soaking: 600))
    try await withThrowingDiscardingTaskGroup { group in
      for number in 0..<4 {
        group.addTask {
          var random = SeededRandom(seed: scene.seed &+ UInt64(number) &+ 2)
          await contenders.contend(as: number, using: &random)
        }
      }
      try await withThrowingDiscardingTaskGroup { nemeses in
        nemeses.addTask {
          try await PodNemesis(contenders: contenders, seed: scene.seed).run(until: end)
        }
        nemeses.addTask {
          try await StoreNemesis(contenders: contenders, relays: relays, seed: scene.seed &+ 1)
            .run(until: end)
        }
      }
      group.cancelAll()
    }
    try await withThrowingDiscardingTaskGroup { group in
      for pod in contenders.living {
        group.addTask { try await pod.delete(gracePeriod: .seconds(5)) }
      }
    }
  }

  /// Whoever wants the lock now has to get it: the checker looks for its run.
  private func expectSuccessor(_ contenders: Contenders) async throws {
    contenders.register.note { [now = contenders.now] in $0.quietFrom = now }
    try await eventually("the last Pod runs", within: .seconds(60)) { () -> Void? in
      do {
        return try await contenders.live("last", waits: true) { _ in }
      } catch let refusal as PodRefusal where refusal.code == 500 {
        // After an outage a webhook takes up to two seconds to connect again; a controller asks anew.
        return nil
      }
    }
  }
}
