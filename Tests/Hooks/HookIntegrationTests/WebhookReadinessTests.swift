import AsyncHTTPClient
import JSON
import LocalKubelet
import LocalServers
import NIOHTTP1
import TestSupport
import Testing

/// Probes, metrics and logs of the webhook.
@Suite(.serialized) struct WebhookReadinessTests {
  private func waitUntilUnready(_ hook: HookProcess, naming servers: [RedisServer]) async throws {
    try await waitUntil("/readyz responds 503 and names \(servers.map(\.address))") {
      let url = "http://127.0.0.1:\(hook.probePort)/readyz"
      guard let reply = try? await HTTPClient.shared.get(url) else { return false }
      return reply.status == 503 && servers.allSatisfy { reply.text.contains($0.address) }
    }
  }

  @Test func readyWhileAMajorityOfServersResponds() async throws {
    try await withLocalProcesses { processes in
      let redis = try await processes.startRedisServers(3)
      for server in redis { try await server.kill() }
      let certificates = try TestCertificates(directory: processes.newDirectory("certificates"))
      let hook = try await HookProcess.start(
        HookProcess.Settings(
          executable: HookExecutables.built[.exactlyOne], certificates: certificates,
          redisAddresses: redis.map(\.address)),
        awaitReady: false, in: processes)
      try await waitUntilUnready(hook, naming: redis)
      let health = try await HTTPClient.shared.get("http://127.0.0.1:\(hook.probePort)/healthz")
      #expect(health.status == 200)

      try await redis[0].restart()
      try await redis[1].restart()
      try await hook.waitUntilReady()
      try await redis[1].kill()
      try await waitUntilUnready(hook, naming: [redis[1], redis[2]])
      try await redis[2].restart(empty: true)
      try await hook.waitUntilReady()
      #expect(hook.process.exitStatus == nil)
    }
  }

  @Test func metricsCarryTheDocumentedNames() async throws {
    try await withCluster { cluster in
      let pod = try await cluster.kubelet.create(guardedPod("one", key: "metrics"))
      _ = try await cluster.kubelet.create(plainPod("plain"))
      _ = try await cluster.kubelet.refusal(of: guardedPod("two", key: "metrics"))
      let malformed = try await withClient(trusting: cluster.certificates.authorityPath) {
        try await $0.post(cluster.hook.address, Array("x".utf8)).status
      }
      #expect(malformed == 400)
      let reply = try await HTTPClient.shared.get(
        "http://127.0.0.1:\(cluster.hook.metricsPort)/metrics")
      #expect(reply.headers.first(name: "content-type")?.hasPrefix("text/plain") == true)
      let metrics = try ScrapedMetrics(reply.text)
      #expect(try metrics.undocumentedMetrics(of: "exactly-one-pod-hook") == [])
      for (name, kind) in [
        ("admissions_total", "counter"), ("admission_duration_seconds", "histogram"),
        ("admission_malformed_requests_total", "counter"), ("lock_store_errors_total", "counter"),
        ("lock_store_duration_seconds", "histogram"),
        ("certificate_expiry_timestamp_seconds", "gauge"),
        ("certificate_reloads_total", "counter"), ("certificate_reload_failures_total", "counter"),
      ] { #expect(metrics.kinds[name] == kind, "\(name)") }
      #expect(metrics.sum("admissions_total", "outcome=\"granted\"") == 1)
      #expect(metrics.sum("admissions_total", "outcome=\"taken\"") == 1)
      #expect(metrics.sum("admissions_total", "outcome=\"not_guarded\"") == 1)
      #expect(metrics.sum("admissions_total", "allowed=\"true\"") == 2)
      #expect(metrics.sum("admission_malformed_requests_total") == 1)
      #expect(metrics.sum("admission_duration_seconds_count") == 3)
      // A decision needs two servers. The third may respond later.
      try await poll("every server has a latency histogram") { () -> Bool? in
        let url = "http://127.0.0.1:\(cluster.hook.metricsPort)/metrics"
        let names = try await ScrapedMetrics(HTTPClient.shared.get(url).text).samples.keys
        return names.count { $0.contains("node=") && $0.contains("_count") } == 3 ? true : nil
      }
      #expect(!reply.text.contains(try #require(pod.object.sidecarToken)))
      try await expectSidecarMetrics(pod)
    }
  }

  private func expectSidecarMetrics(_ pod: RunningPod) async throws {
    try await pod.wait(for: .appRunning)
    let port = try #require(pod.probePorts.values.first)
    let reply = try await HTTPClient.shared.get("http://127.0.0.1:\(port)/metrics")
    let metrics = try ScrapedMetrics(reply.text)
    #expect(try metrics.undocumentedMetrics(of: "exactly-one-pod-hook") == [])
    #expect(metrics.samples["lock_held"] == 1)
    #expect(metrics.samples["lock_acquired_total"] == 1)
    for name in [
      "lock_renewed_total", "lock_renewal_failures_total", "lock_released_total",
      "lock_sidecar_crashes_total", "lock_time_left_seconds",
    ] { #expect(metrics.kinds[name] != nil, "\(name)") }
    #expect(!reply.text.contains(try #require(pod.object.sidecarToken)))
  }

  @Test func logsAreJSONWithDecisionsButNoTokens() async throws {
    try await withCluster { cluster in
      let pod = try await cluster.kubelet.create(guardedPod("one", key: "logs"))
      _ = try await cluster.kubelet.refusal(of: guardedPod("two", key: "logs"))
      try await pod.wait(for: .appRunning)
      let token = try #require(pod.object.sidecarToken)
      let line = try await withDeadline(.seconds(120), "the refusal is logged") {
        try await cluster.hook.process.line(containing: "pod refused")
      }
      let refusal = try JSONValue(parsing: line)
      #expect(refusal["key"] == "team-a/logs")
      #expect(refusal["pod"] == "two")
      #expect(refusal["namespace"] == "team-a")
      #expect(refusal["outcome"] == "taken")
      #expect(refusal["reason"]?.string?.hasPrefix("lock already taken by Pod one") == true)
      let lock = try await pod.lock().json.encoded
      #expect(!String(decoding: lock, as: UTF8.self).contains(token))
      try await pod.delete()
      let lines = cluster.hook.process.output + pod.sidecarOutput
      #expect(lines.count >= 5)
      for line in lines {
        let event = try? JSONValue(parsing: line)
        #expect(event?["time"] != nil && event?["level"] != nil, "\(line)")
        #expect(event?["message"]?.string?.isEmpty == false, "\(line)")
        #expect(!line.contains(token), "\(line)")
      }
    }
  }
}
