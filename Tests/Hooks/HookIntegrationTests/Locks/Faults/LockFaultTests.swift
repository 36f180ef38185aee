import LocalKubelet
import LocalServers
import LockHistories
import TestSupport
import Testing

/// Of the Pods that share a key at most one runs, whatever fails: Pods, nodes, sidecars, webhooks, the
/// store's servers and the connections to them.
///
/// A normal run has each kind of fault once; `make faults` runs for ten minutes. `FAULT_SEED=…`
/// repeats the schedule that a failure names. Each store is a suite, so that they run side by side.
@Suite struct LockFaultTests {
  @Test func noTwoPodsAtOnce() async throws { try await LockFaultRun(store: .threeRedis).run() }
}

@Suite struct FiveRedisLockFaultTests {
  @Test func noTwoPodsAtOnce() async throws { try await LockFaultRun(store: .fiveRedis).run() }
}

@Suite struct EtcdLockFaultTests {
  @Test func noTwoPodsAtOnce() async throws { try await LockFaultRun(store: .threeEtcd).run() }
}

@Suite struct LeaseLockFaultTests {
  @Test func noTwoPodsAtOnce() async throws { try await LockFaultRun(store: .leases).run() }
}

/// Injects faults while Pods contend for one lock, then checks the history.
private struct LockFaultRun: Sendable {
  enum Store { case threeRedis, fiveRedis, threeEtcd, leases }

  let store: Store

  /// With Leases, the number of webhooks, which are what the sidecars connect to.
  private var members: Int { store == .fiveRedis ? 5 : store == .leases ? 2 : 3 }

  func run() async throws {
    print("FAULT_SEED=\(faultSeed)")
    try await ConnectionRelay.with(members) { relays in
      try await withCluster {
        $0.usesLeases = store == .leases
        $0.redisCount = [.threeRedis, .fiveRedis].contains(store) ? members : 0
        $0.etcdCount = store == .threeEtcd ? members : 0
        $0.redis.appendOnly = true
        $0.storePort = { port in relays.first { $0.forward(to: port) }?.port ?? port }
        // Limits how long a Pod that dies before its sidecar starts can block the lock.
        $0.hooks = [.init(.exactlyOne, arguments: ["--claim-seconds", "5"], replicas: 2)]
        // The default timeouts, so that the hooks give up on servers that fail.
        $0.hookEnvironment = [:]
        $0.kubelet.webhookTimeoutSeconds = 10
        $0.kubelet.requestTimeoutSeconds = 2
      } _: { cluster in
        let clock = try await cluster.processes.wrongClock(offBy: 3600, after: .seconds(1))
        let contenders = Contenders(cluster, jumpingClock: clock)
        try await runUnderFaults(contenders, relays)
        await #expect(throws: Never.self) { try await expectSuccessor(contenders) }
        let history = contenders.history
        #expect(history.violations.isEmpty, "FAULT_SEED=\(faultSeed)")
        #expect(contenders.violations.isEmpty, "FAULT_SEED=\(faultSeed)")
      }
    }
  }

  /// Runs the contenders under fault injection. Afterwards all faults are healed and no Pod is
  /// left.
  private func runUnderFaults(
    _ contenders: Contenders, _ relays: [ConnectionRelay]
  ) async throws {
    try await withThrowingDiscardingTaskGroup { group in
      for number in 0..<4 {
        group.addTask {
          var random = SeededRandom(seed: faultSeed &+ UInt64(number) &+ 2)
          await contenders.contend(as: number, using: &random)
        }
      }
      try await withThrowingDiscardingTaskGroup { nemeses in
        nemeses.addTask {
          try await PodNemesis(contenders: contenders, seed: faultSeed).run()
        }
        nemeses.addTask {
          try await StoreNemesis(contenders: contenders, relays: relays, seed: faultSeed &+ 1)
            .run()
        }
      }
      // A history without writes would prove nothing.
      try await waitUntil("enough Pods have written") {
        contenders.writerCount >= Soak.size(5, soaking: 50)
      }
      group.cancelAll()
    }
    try await withThrowingDiscardingTaskGroup { group in
      for pod in contenders.livePods {
        group.addTask { try await pod.delete(gracePeriod: .seconds(5)) }
      }
    }
  }

  /// A new Pod must now get the lock. The checker looks for its run.
  private func expectSuccessor(_ contenders: Contenders) async throws {
    contenders.register.record { [now = contenders.now] in $0.faultsEndedAt = now }
    try await poll("the last Pod runs") { () -> Void? in
      do {
        return try await contenders.live("last", waits: true) { _ in }
      } catch let refusal as PodRefusal where refusal.code == 500 {
        // After an outage, a webhook needs up to two seconds to reconnect, so retry as a controller
        // does.
        return nil
      } catch let error as LocalKubeletError where error.kind == .webhook {
        // The webhook has restarted since this connection was opened.
        return nil
      }
    }
  }
}
