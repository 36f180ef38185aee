import AsyncHTTPClient
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The API server's deadline, while a majority of the Redis servers is frozen.
@Suite(.serialized) struct WebhookDeadlineTests {
  /// Runs `body` with the first and the last of three servers frozen. A claim that is left behind
  /// outlasts the test.
  private func withFrozenMajority(_ body: (LocalCluster) async throws -> Void) async throws {
    try await withCluster {
      $0.hookArguments = ["--claim-seconds", "3600"]
    } _: { cluster in
      // The webhook is ready with two connections; the tests need all three.
      for server in cluster.redis {
        try await waitUntil("the webhook is connected to \(server.name)") {
          cluster.hook.process.output.contains {
            $0.contains("Connected to Redis") && $0.contains(server.address)
          }
        }
      }
      try await cluster.redis[0].pause()
      try await cluster.redis[2].pause()
      try await body(cluster)
    }
  }

  @Test func frozenServersAreNamedAndNoClaimLeaks() async throws {
    try await withFrozenMajority { cluster in
      let start = ContinuousClock.now
      let reply = try await withClient(trusting: cluster.certificates.authorityPath) {
        try await $0.post(
          "\(cluster.hook.address)?timeout=8s", review(guardedPod("half", key: "half")).encoded)
      }
      if Soak.isOn { #expect(ContinuousClock.now - start < .seconds(8)) }
      #expect(reply.status == 200 && reply.response?["allowed"] == false)
      #expect(reply.response?["status"]?["code"] == 500)
      let message = reply.response?["status"]?["message"]?.string ?? ""
      #expect(
        cluster.redis.map { message.contains($0.address) } == [true, false, true], "\(message)")
      // Pods without the annotation do not need the store.
      _ = try await cluster.kubelet.admit(plainPod("plain"))

      for server in cluster.redis { server.resume() }
      for server in cluster.redis {
        try await poll("the lock is free on \(server.name)") {
          try await cluster.redisCLI(server, "EXISTS", "team-a/half") == ["0"] ? true : nil
        }
      }
      _ = try await cluster.kubelet.admitEventually(guardedPod("other", key: "half"))
    }
  }

  /// A webhook that ignored `timeout` would refuse the earlier request first.
  @Test func eachRequestEndsAtItsOwnDeadline() async throws {
    try await withFrozenMajority { cluster in
      try await withClient(trusting: cluster.certificates.authorityPath) { client in
        async let earlier = client.post(
          "\(cluster.hook.address)?timeout=30s", review(guardedPod("long", key: "long")).encoded)
        try await poll("the webhook has asked for the lock") {
          try await cluster.redisCLI(cluster.redis[1], "EXISTS", "_fence/team-a/long") == ["1"]
            ? true : nil
        }
        let later = try await client.post(
          "\(cluster.hook.address)?timeout=1s", review(guardedPod("short", key: "short")).encoded)
        #expect(later.response?["allowed"] != true)

        for server in cluster.redis { server.resume() }
        let reply = try await earlier
        #expect(reply.response?["allowed"] == true, "\(reply.text)")
      }
    }
  }

  /// The user of kubectl gives up while the store is frozen, so that Pod will never start.
  @Test func disconnectedCallerLeavesNoClaim() async throws {
    try await withFrozenMajority { cluster in
      let body = String(decoding: review(guardedPod("gone", key: "gone")).encoded, as: UTF8.self)
      try await RawConnection.with(port: cluster.hook.port) { connection in
        try await connection.write(
          "POST /mutate?timeout=30s HTTP/1.1\r\nhost: localhost\r\n"
            + "content-type: application/json\r\ncontent-length: \(body.utf8.count)\r\n\r\n"
            + body)
        // The fencing counter outlives the attempt.
        try await poll("the webhook has asked for the lock") {
          try await cluster.redisCLI(cluster.redis[1], "EXISTS", "_fence/team-a/gone") == ["1"]
            ? true : nil
        }
      }
      // Closing has waited for the webhook's TLS close_notify, so it has seen the hang-up.
      for server in cluster.redis { server.resume() }
      _ = try await cluster.kubelet.admitEventually(guardedPod("next", key: "gone"))
    }
  }
}
