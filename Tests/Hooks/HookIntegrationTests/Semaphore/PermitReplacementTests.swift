import Core
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// This hook shares an unprefixed store with another implementation, as in a rolling migration.
@Suite(
  .serialized,
  .cluster {
    $0.guardWithPermits()
    $0.hooks[0].keyPrefix = ""
    $0.redisCount = 3
  }) struct PermitReplacementTests
{
  private func other(_ key: String) throws -> OtherImplementation {
    OtherImplementation(cluster: try cluster(), key: key)
  }

  private func counts(_ key: String) async throws -> RawCounts {
    try await cluster().rawCounts(key, prefix: "")
  }

  @Test func permitReleasedByTheOtherIsAcquiredImmediately() async throws {
    let (cluster, other) = (try cluster(), try other("returned"))
    try await other.fill("value-1")
    let value = try #require(try await other.take())
    let refusal = try await cluster.kubelet.refusal(
      of: permitPod("refused", key: "returned", length: 1))
    #expect(refusal.message.contains("1 of 1 permit is in use"))
    #expect(refusal.message.contains("an unknown holder"))
    let waiting = try await cluster.kubelet.create(
      permitPod("waiting", key: "returned", length: 1, policy: "wait"))
    try await waiting.log("waiting for a permit")
    // Its lock prevents our sidecar from acquiring the free permit.
    #expect(try await other.takeLock("bare-token", seconds: 600, on: cluster.redis))
    try await other.release(value)
    try await waiting.log("permit could not be requested")
    #expect(try await counts("returned") == RawCounts(queue: 1, inFlight: 0))
    #expect(!waiting.isAppRunning)
    #expect(try await other.hasLock("bare-token", on: cluster.redis[1]))
    try await other.releaseLock("bare-token", on: cluster.redis)
    try await waiting.wait(for: .appRunning)
    #expect(try await cluster.permits("returned", prefix: "")[value] == nil)
    #expect(try await counts("returned") == RawCounts(queue: 0, inFlight: 1))
  }

  @Test func othersLockIsAwaitedAndNamedOnTimeout() async throws {
    let (cluster, other) = (try cluster(), try other("locked"))
    #expect(try await other.takeLock("bare-token", seconds: 600, on: cluster.redis))
    let result = try await withClient(
      trusting: cluster.certificates.authorityPath
    ) { client in
      let pod = permitPod("early", key: "locked", length: 1)
      return try await client.post(
        "\(cluster.hook.address)?timeout=8s", review(pod).encoded
      ).response
    }
    #expect(result?["allowed"] == false && result?["status"]?["code"] == 500)
    let message = result?["status"]?["message"]?.string ?? ""
    #expect(message.contains("another implementation holds the lock around the semaphore"))
    #expect(!message.contains("bare-token"), "\(message)")
    #expect(try await counts("locked") == RawCounts(queue: 0, inFlight: 0))

    let isAdmitted = Observed(false)
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask {
        _ = try await cluster.kubelet.admit(permitPod("patient", key: "locked", length: 1))
        isAdmitted.update { $0 = true }
      }
      try await Task.sleep(for: .milliseconds(500))
      #expect(try await other.hasLock("bare-token", on: cluster.redis[1]))
      #expect(!isAdmitted.current)
      try await other.releaseLock("bare-token", on: cluster.redis)
      try await group.waitForAll()
    }
    #expect(try await counts("locked") == RawCounts(queue: 0, inFlight: 1))
  }

  @Test func ourLockExcludesTheOtherAndIsReleased() async throws {
    let (cluster, other) = (try cluster(), try other("ours"))
    let rest = Array(cluster.redis.dropFirst())
    try await withThrowingTaskGroup(of: Void.self) { group in
      // An admission proves that the webhook is connected to the queue's server.
      _ = try await cluster.kubelet.admit(permitPod("first", key: "connected", length: 1))
      // Freeze the permit store, so that the lock's holder has to wait for it.
      try await cluster.queue.pause()
      group.addTask {
        _ = try await cluster.kubelet.admit(permitPod("slow", key: "ours", length: 1))
      }
      try await poll("the webhook has the lock") { () -> Bool? in
        guard try await other.isLocked(on: rest[0]) else { return nil }
        return try await other.isLocked(on: rest[1]) ? true : nil
      }
      #expect(try await !other.takeLock("bare-token", seconds: 600, on: rest))
      cluster.queue.resume()
      try await group.waitForAll()
    }
    #expect(try await counts("ours") == RawCounts(queue: 0, inFlight: 1))
    for server in cluster.redis {
      try await poll("\(server.name) has no lock left") {
        try await other.isLocked(on: server) ? nil : true
      }
    }
    #expect(try await other.takeLock("bare-token", seconds: 600, on: cluster.redis))
  }
}
