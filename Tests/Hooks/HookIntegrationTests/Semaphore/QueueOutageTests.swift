import AsyncHTTPClient
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// After an outage of a quarter of this time, holders have an eighth of it to come back.
private let staleSeconds = 80

/// The queue's Redis is unavailable while a heartbeat becomes stale, and comes back with its data.
@Suite(
  .cluster {
    $0.guardWithPermits(staleAfter: staleSeconds)
    $0.redis.appendOnly = true
  })
struct QueueOutageTests {
  /// No heartbeat could arrive, so the first admission afterwards must not reclaim any permit.
  @Test func holdersAreNotReclaimedRightAfterAnOutage() async throws {
    let cluster = try cluster()
    let pod = try await cluster.kubelet.run(permitPod("holder", key: "outage", length: 1))
    let token = try #require(pod.object.sidecarToken)
    // The frozen sidecar sends no heartbeat after the outage.
    try await cluster.freeze(pod, key: "outage", lastHeartbeatSecondsAgo: Double(staleSeconds))
    let stale = try #require(try await cluster.permits("outage")[token])
    try await cluster.queue.kill()
    try await poll("the webhook notices the outage") {
      let url = "http://127.0.0.1:\(cluster.hook.probePort)/readyz"
      return try await HTTPClient.shared.get(url).status == 503 ? true : nil
    }
    try await Task.sleep(for: .seconds(staleSeconds / 4 + 1))
    try await cluster.queue.restart()

    let refusal = try await cluster.kubelet.refusalAfterReconnecting(
      of: permitPod("other", key: "outage", length: 1))
    #expect(refusal.code == 403)
    #expect(try await Array(cluster.permits("outage").keys) == [token])

    pod.signalSidecars(.resume)
    try await poll("the holder sends a heartbeat") {
      try await cluster.permits("outage")[token] ?? 0 > stale ? true : nil
    }
    #expect(try await pod.heldLock().held)
    #expect(pod.isAppRunning && pod.count(.appStopped) == 0 && pod.count(.sidecarStarted) == 1)
    #expect(try await cluster.semaphoreStatus("outage")["reclaimed"] == 0)
  }
}
