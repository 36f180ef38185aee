import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Copied and forged Pods that already contain a sidecar.
@Suite(.serialized, .cluster { $0.redisCount = 1 }) struct CopiedPodTests {
  private func copy(_ pod: JSONValue, name: String, policy: String? = nil) -> JSONValue {
    var copy = pod
    copy.rename(name)
    if let policy {
      copy["metadata"]?["annotations"]?[annotation("policy")] = .string(policy)
    }
    return copy
  }

  @Test func copyOfARunningPodIsTreatedAsANewPod() async throws {
    let kubelet = try cluster().kubelet
    let original = try await kubelet.create(guardedPod("original", key: "copied"))
    try await original.wait(for: .appRunning)
    let before = try await original.lock()

    // As with `kubectl get -o yaml | kubectl create`: with sidecar, uid, node and all.
    let refusal = try await kubelet.refusal(of: copy(original.object, name: "copy"))
    #expect(refusal.code == 403)
    #expect(refusal.message.contains("lock already taken by Pod original"))
    // Also under the same name, which the API server rejects only after admission.
    _ = try await kubelet.refusal(of: original.object)

    let waiting = try await kubelet.create(copy(original.object, name: "copy", policy: "wait"))
    #expect(waiting.object.sidecars.count == 1)
    #expect(waiting.object.sidecarToken != original.object.sidecarToken)
    #expect(waiting.object.fencingToken == nil)
    try await waiting.waitUntilQueued()
    let after = try await original.lock()
    #expect(after.held && after.fencingToken == before.fencingToken)
    #expect(waiting.count(.appRunning) == 0)

    try await original.delete()
    try await waiting.wait(for: .appRunning)
    #expect(try await #require(waiting.heldLock().fencingToken) > #require(before.fencingToken))
  }

  @Test func twoPodsWithOneTokenDoNotBothRun() async throws {
    // Admission prevents this. If it happens anyway, the store binds the token to only one Pod.
    let kubelet = try cluster().kubelet
    let (claimed, _) = try await kubelet.admit(guardedPod("twin", key: "twins"))
    let first = try kubelet.start(admitted: claimed)
    try await first.wait(for: .appRunning)
    let second = try kubelet.start(admitted: copy(claimed, name: "twin-2"))
    try await second.waitUntilQueued()
    #expect(try await !second.lock().held)
    #expect(try await first.lock().held)
    #expect(second.count(.appRunning) == 0 && first.isAppRunning)
    try await first.delete()
    try await second.wait(for: .appRunning)
    #expect(try await #require(second.heldLock().fencingToken) > #require(claimed.fencingToken))
  }

  @Test func aForgedSidecarIsReplaced() async throws {
    let kubelet = try cluster().kubelet
    var forged = guardedPod("forged", key: "forged")
    forged["spec"]?["initContainers"] = [
      [
        "name": "exactly-one-pod-sidecar", "image": "example.test/forged:1",
        "args": ["sidecar", "team-a/forged", "0123456789abcdef0123456789abcdef"],
      ]
    ]
    let pod = try await kubelet.create(forged)
    #expect(pod.object.sidecars.count == 1)
    #expect(pod.object["spec"]?["initContainers"]?.array?.count == 1)
    #expect(pod.object.sidecars[0]["image"] != "example.test/forged:1")
    try await pod.wait(for: .appRunning)
    #expect(try await pod.lock().fencingToken == pod.object.fencingToken)
    try await pod.delete()
  }
}
