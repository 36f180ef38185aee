import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// A supervisor stops its application only if the store says that the permit is lost.
@Suite(.serialized) struct SupervisedPermitLossTests {
  @Test func lostPermitKillsAnApplicationThatIgnoresSIGTERM() async throws {
    try await withCluster {
      $0.guardWithPermits()
    } _: { cluster in
      var object = permitPod("stubborn", key: "lost", length: 1)
      object["spec"]?["containers"] = [containerIgnoringSIGTERM]
      let pod = try await cluster.kubelet.create(object)
      try await pod.waitForApplication(toPrint: "ready")
      try await cluster.freeze(pod, key: "lost", lastHeartbeatSecondsAgo: 601)
      let usurper = try await cluster.kubelet.run(permitPod("usurper", key: "lost", length: 1))

      pod.signalSidecars(.resume)
      try await pod.waitUntilFenced()
      try await pod.log("waiting for a permit")
      #expect(pod.count(.appRunning) == 1 && pod.count(.sidecarStarted) == 1)
      try await usurper.delete()
      try await pod.wait(for: .appRunning, count: 2)
    }
  }

  @Test func unavailableStoreStopsNothingEvenIfTheSidecarCrashes() async throws {
    let staleSeconds = 4
    try await withCluster {
      $0.guardWithPermits(staleAfter: staleSeconds)
    } _: { cluster in
      let pod = try await cluster.kubelet.run(permitPod("holder", key: "outage", length: 1))
      try await cluster.queue.kill()
      try await pod.log("heartbeat failed")
      pod.killSidecar()
      try await pod.wait(for: .sidecarStarted, count: 2)
      try await pod.log("permit could not be read")
      // Longer than a permit lasts without a heartbeat, plus the time to stop an application.
      try await Task.sleep(for: .seconds(staleSeconds + 3))
      #expect(pod.isAppRunning && pod.exits.isEmpty)
      #expect(try await pod.lock().held)
    }
  }
}
