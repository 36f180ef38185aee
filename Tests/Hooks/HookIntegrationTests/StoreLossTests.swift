import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Redis servers die under a Pod that holds its lock.
@Suite(.serialized) struct StoreLossTests {
  @Test func totalOutageLosesTheLockAndRecovers() async throws {
    try await withCluster {
      $0.redis.appendOnly = true
    } _: { cluster in
      let pod = try await cluster.kubelet.create(
        guardedPod("lonely", key: "lonely", expiration: shortExpiration))
      try await pod.wait(for: .appRunning)
      let before = try await pod.heldLock()
      for server in cluster.redis { try await server.kill() }
      let start = ContinuousClock.now
      let exit = try await pod.waitUntilFenced()
      if Soak.isOn { #expect(exit.at - start < .seconds(shortExpiration)) }

      try await pod.log("lock could not be taken over")
      #expect(try await !pod.lock().held)
      #expect(pod.count(.appRunning) == 1 && !pod.isAppRunning)
      let refusal = try await cluster.kubelet.refusal(of: guardedPod("other", key: "lonely"))
      #expect(refusal.code == 500)
      let named = cluster.redis.count { refusal.message.contains($0.address) }
      #expect(named >= 2, "\(refusal.message)")

      for server in cluster.redis { try await server.restart() }
      try await pod.wait(for: .appRunning, count: 2)
      #expect(try await #require(pod.heldLock().fencingToken) >= #require(before.fencingToken))
    }
  }

  @Test func sidecarCrashDuringAnOutageStillFences() async throws {
    try await withCluster { cluster in
      let pod = try await cluster.kubelet.run(
        guardedPod("crashing", key: "crashing", expiration: shortExpiration))
      for server in cluster.redis { try await server.kill() }
      let start = ContinuousClock.now
      pod.killSidecar()
      let exit = try await pod.waitUntilFenced()
      if Soak.isOn { #expect(exit.at - start < .seconds(shortExpiration)) }
      try await pod.log("lock lost")
      #expect(pod.count(.appRunning) == 1 && !pod.isAppRunning)
    }
  }

  @Test func serverRestartedEmptyAdmitsNoSecondHolder() async throws {
    try await withCluster { cluster in
      // Renewed every 8 s, and given up 21 s after the last renewal.
      let pod = try await cluster.kubelet.create(guardedPod("holder", key: "empty", expiration: 24))
      try await pod.wait(for: .appRunning)
      let before = try await pod.lock()
      // Two of three are a majority.
      for server in cluster.redis.prefix(Soak.size(2, soaking: 3)) {
        try await server.restart(empty: true)
        let refusal = try await cluster.kubelet.refusalAfterReconnecting(
          of: guardedPod("other", key: "empty"))
        #expect(refusal.code == 403)
        // The next renewal puts the lock back, so that the quorum does not erode.
        try await poll("the lock is back on \(server.name)") {
          let record = try await cluster.redisCLI(server, "GET", "team-a/empty").joined()
          return record.contains(pod.uid) ? true : nil
        }
      }
      let after = try await pod.lock()
      #expect(after.held && after.fencingToken == before.fencingToken)
      #expect(pod.count(.appStopped) == 0)
      try await pod.delete()
      let (next, _) = try await cluster.kubelet.admitEventually(guardedPod("other", key: "empty"))
      #expect(try #require(next.fencingToken) > #require(before.fencingToken))
    }
  }
}
