import AsyncHTTPClient
import FoundationEssentials
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// With `--enable-sidecar-containers=false`, the sidecar starts and receives SIGTERM together with
/// the applications.
@Suite(
  .serialized,
  .cluster {
    $0.redisCount = 1
    $0.hookArguments = ["--enable-sidecar-containers=false"]
  })
struct OrdinarySidecarTests {
  private func renewals(of pod: RunningPod) async throws -> Double {
    let port = try #require(pod.probePorts.values.first)
    let page = try await HTTPClient.shared.get("http://127.0.0.1:\(port)/metrics")
    return try ScrapedMetrics(page.text).sum("lock_renewed_total")
  }

  @Test func theLockIsRenewedUntilTheApplicationHasExitedAndThenHandedOver() async throws {
    let kubelet = try cluster().kubelet
    let directory = try cluster().processes.newDirectory("handover")
    var object = guardedPod("holder", key: "handover", expiration: shortExpiration)
    let finish = "until [ -e \(directory)/go ]; do sleep 0.05; done; touch \(directory)/done; exit"
    object["spec"]?["containers"] = [
      container("app", "trap '\(finish)' TERM; echo ready; sleep 1000 & wait")
    ]
    let holder = try await kubelet.create(object)
    #expect(holder.object["spec"]?["containers"]?.array?.last == holder.object.sidecars.first)
    try await holder.waitForApplication(toPrint: "ready")

    object = guardedPod("next", key: "handover", policy: "wait")
    object["spec"]?["containers"] = [
      container("app", "test -e \(directory)/done && echo alone; exec sleep 1000")
    ]
    let next = try await kubelet.create(object)
    try await next.waitUntilQueued()

    holder.terminate()
    try await holder.wait(for: .sidecarTerminating)
    let known = try await renewals(of: holder)
    // The next one may have been under way already.
    try await waitUntil("the lock is renewed twice") { try await renewals(of: holder) >= known + 2 }
    #expect(holder.isAppRunning && next.count(.appRunning) == 0)

    try Data().write(to: URL(filePath: "\(directory)/go"))
    try await next.waitForApplication(toPrint: "alone")
    try await holder.wait(for: .stopped)
    try await holder.log("lock released")
    #expect(holder.count(.sidecarExited(.exited(0))) == 1)
  }

  @Test func aWaitingPodThatIsDeletedNeverStartsItsApplication() async throws {
    let kubelet = try cluster().kubelet
    let holder = try await kubelet.run(guardedPod("running", key: "deleted"))
    let waiter = try await kubelet.create(guardedPod("deleted", key: "deleted", policy: "wait"))
    try await waiter.waitUntilQueued()
    try await waiter.delete()
    #expect(waiter.count(.appRunning) == 0 && waiter.count(.sidecarExited(.exited(0))) == 1)
    #expect(holder.isAppRunning)

    // The deleted Pod has left the wait queue, so the lock is free at once.
    try await holder.delete()
    _ = try await kubelet.admit(guardedPod("later", key: "deleted"))
  }
}
