import AsyncHTTPClient
import Core
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Graceful shutdown under load.
@Suite(.serialized) struct WebhookShutdownTests {
  /// The clients keep sending until the endpoints controller would have removed the webhook.
  @Test func gracefulShutdownLosesNoRequest() async throws {
    try await withCluster {
      // Longer than the clients need. A second signal then stops the webhook.
      $0.hookArguments = ["--lameduck", "300s"]
      $0.redisCount = 1
    } _: { cluster in
      let hook = cluster.hook
      let answered = Observed(0)
      let isStopping = Observed(false)
      let workers = Soak.size(4, soaking: 16)
      try await withClient(
        trusting: cluster.certificates.authorityPath, connections: workers
      ) { client in
        try await withThrowingTaskGroup(of: Void.self) { group in
          for worker in 0..<workers {
            group.addTask {
              var number = 0
              while !isStopping.current {
                number += 1
                let pod =
                  number.isMultiple(of: 2)
                  ? guardedPod("p", key: "load-\(worker)-\(number)") : plainPod("p")
                let reply = try await client.post(
                  "\(hook.address)?timeout=30s", review(pod).encoded)
                #expect(reply.response?["allowed"] == true, "\(reply.text)")
                answered.update { $0 += 1 }
              }
            }
          }
          defer { isStopping.update { $0 = true } }
          try await waitUntil("requests succeed") { answered.current >= 4 * workers }
          hook.process.signal(.terminate)
          try await eventually("readiness fails") {
            let url = "http://127.0.0.1:\(hook.probePort)/readyz"
            return try await HTTPClient.shared.get(url).status == 503 ? true : nil
          }
          let before = answered.current
          try await waitUntil("requests still succeed") { answered.current >= before + 2 * workers }
          isStopping.update { $0 = true }
          try await group.waitForAll()
        }
      }
      hook.process.signal(.interrupt)
      let status = try await withDeadline(.seconds(120), "the webhook ends") {
        try await hook.process.waitForExit()
      }
      #expect(status == .exited(0), "\(hook.process.output.suffix(5))")
    }
  }
}
