import AsyncHTTPClient
import JSON
import LocalKubelet
import LocalServers
import NIOHTTP1
import NIOSSL
import TestSupport
import Testing

/// Keep-alive, slow clients, ALPN and mutual TLS.
@Suite(.serialized) struct WebhookConnectionTests {
  private let plain = review(plainPod("plain")).encoded

  /// Runs `body` with a webhook that needs no Redis.
  private func withHook(
    _ arguments: [String] = [], environment: [String: String] = [:],
    _ body: (HookProcess, TestCertificates, LocalProcesses) async throws -> Void
  ) async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("certificates"))
      let hook = try await HookProcess.start(
        HookProcess.Settings(
          executable: HookExecutables.built[.exactlyOne], certificates: certificates,
          redisAddresses: ["127.0.0.1:1"], arguments: ["--lock-mode", "memory"] + arguments,
          environment: environment),
        in: processes)
      try await body(hook, certificates, processes)
    }
  }

  private func head(_ length: Int) -> String {
    "POST /mutate?timeout=30s HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n"
      + "content-length: \(length)\r\n\r\n"
  }

  @Test func aConnectionIsKeptForManyRequests() async throws {
    try await withHook { hook, _, _ in
      let (head, body) = (head(plain.count), String(decoding: plain, as: UTF8.self))
      try await RawConnection.with(port: hook.port) { connection in
        for _ in 0..<Soak.size(3, soaking: 20) {
          try await connection.write(head + body)
          let response = try await connection.response()
          #expect(response.hasPrefix("HTTP/1.1 200 "))
          // After a refused request too.
          try await connection.write("GET /mutate HTTP/1.1\r\nhost: localhost\r\n\r\n")
          #expect(try await connection.response().hasPrefix("HTTP/1.1 405 "))
        }
      }
    }
  }

  @Test func slowClientDoesNotBlockOthers() async throws {
    try await withHook { hook, certificates, _ in
      try await withClient(trusting: certificates.authorityPath) { client in
        let (head, body) = (head(plain.count), String(decoding: plain, as: UTF8.self))
        let (plain, address) = (plain, hook.address)
        try await RawConnection.with(port: hook.port) { connection in
          var rest = Substring(head + body)
          while !rest.isEmpty {
            try await connection.write(String(rest.prefix(100)))
            rest = rest.dropFirst(100)
            #expect(try await client.post(address, plain).status == 200)
          }
          #expect(try await connection.response().hasPrefix("HTTP/1.1 200 "))
        }
      }
    }
  }

  /// Runs `body` while `count` requests have sent their heads and no body.
  private func withMissingBodies(
    _ count: Int, port: Int, _ body: @escaping @Sendable () async throws -> Void
  ) async throws {
    guard count > 0 else { return try await body() }
    try await RawConnection.with(port: port) { connection in
      try await connection.write(
        head(8 << 20).replacing("host:", with: "expect: 100-continue\r\nhost:"))
      #expect(try await connection.response().hasPrefix("HTTP/1.1 100 "))
      try await withMissingBodies(count - 1, port: port, body)
    }
  }

  @Test func bodiesThatHaveNotArrivedReserveNoMemory() async throws {
    try await withHook { hook, certificates, _ in
      try await withMissingBodies(4, port: hook.port) {
        let reply = try await withClient(trusting: certificates.authorityPath) {
          try await $0.post(hook.address, plain + [UInt8](repeating: 0x20, count: 1 << 20))
        }
        #expect(reply.status == 200)
      }
    }
  }

  @Test func aBodyThatNeverArrivesIs408() async throws {
    try await withHook { hook, _, _ in
      try await RawConnection.with(port: hook.port) { connection in
        try await connection.write(head(100).replacing("30s", with: "100ms"))
        #expect(try await connection.response().hasPrefix("HTTP/1.1 408 "))
      }
    }
  }

  @Test func aClientThatAlsoOffersHTTP2GetsHTTP1() async throws {
    try await withHook { hook, certificates, _ in
      try await withClient(trusting: certificates.authorityPath) { client in
        let reply = try await client.post(hook.address, plain)
        #expect(reply.version == .http1_1)
        #expect(reply.response?["allowed"] == true)
      }
    }
  }

  @Test(arguments: ["keep-alive", "close"])
  func aDeliveredClaimOutlastsItsConnection(_ persistence: String) async throws {
    try await withHook(["--claim-seconds", "3600"]) { hook, certificates, _ in
      let first = review(guardedPod("first", key: "kept")).encoded
      let head = head(first.count).replacing("host:", with: "connection: \(persistence)\r\nhost:")
      try await RawConnection.with(port: hook.port) { connection in
        try await connection.write(head + String(decoding: first, as: UTF8.self))
        #expect(try await connection.response().contains(#""allowed":true"#))
      }
      let second = try await withClient(trusting: certificates.authorityPath) {
        try await $0.post(hook.address, review(guardedPod("second", key: "kept")).encoded)
      }
      #expect(second.response?["status"]?["message"]?.string?.contains("Pod first") == true)
    }
  }

  @Test func clientCARestrictsClients() async throws {
    try await withLocalProcesses { processes in
      let clients = try TestCertificates(directory: processes.newDirectory("clients"))
      let otherCA = try TestCertificates(directory: processes.newDirectory("strangers"))
      let friend = try clients.issue(commonName: "kube-apiserver")
      let untrusted = try otherCA.issue(commonName: "kube-apiserver")
      try await withHook(["--client-ca-file", clients.authorityPath]) { hook, certificates, _ in
        let authority = certificates.authorityPath
        for identity in [nil, (certificate: untrusted.certificate, key: untrusted.key)] {
          await #expect(throws: (any Error).self) {
            try await withClient(trusting: authority, identity: identity) {
              _ = try await $0.post(hook.address, plain)
            }
          }
        }
        let status = try await withClient(
          trusting: authority, identity: (friend.certificate, friend.key)
        ) { try await $0.post(hook.address, plain).status }
        #expect(status == 200)
      }
    }
  }

  @Test func metricsAreServedOverTLSIfEnabled() async throws {
    try await withHook(["--metrics-secure"]) { hook, certificates, _ in
      try await withClient(trusting: certificates.authorityPath) { client in
        let address = "127.0.0.1:\(hook.metricsPort)/metrics"
        await #expect(throws: (any Error).self) { _ = try await client.get("http://\(address)") }
        let secure = try await client.get("https://\(address)")
        #expect(secure.status == 200)
        #expect(try ScrapedMetrics(secure.text).kinds["admissions_total"] == "counter")
      }
    }
  }
}
