import Coordination
import Core
import LocalServers
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct FindingsTests {
  @Test func durableServersHaveNoFindings() async throws {
    try await withCluster(3, settings: .init(appendOnly: true)) { cluster in
      #expect(await cluster.store.findings(deadline: later).isEmpty)
    }
  }

  @Test(arguments: [
    ["--appendonly", "no"], ["--appendonly", "yes", "--appendfsync", "everysec"],
  ])
  func aServerWithoutPersistenceIsReported(arguments: [String]) async throws {
    try await withCluster(1, settings: .init(arguments: arguments)) { cluster in
      let findings = await cluster.store.findings(deadline: later)
      #expect(findings.count == 1)
      let finding = try #require(findings.first).message
      #expect(finding.contains(cluster.servers[0].address))
      #expect(finding.contains("set appendonly yes and appendfsync always"))
    }
  }

  @Test(arguments: ["allkeys-lru", "volatile-ttl"])
  func aServerThatMayEvictKeysIsReported(policy: String) async throws {
    let settings = RedisServer.Settings(
      appendOnly: true, arguments: ["--maxmemory", "64mb", "--maxmemory-policy", policy])
    try await withCluster(1, settings: settings) { cluster in
      let findings = await cluster.store.findings(deadline: later)
      #expect(findings.count == 1)
      let finding = try #require(findings.first).message
      #expect(finding.contains(cluster.servers[0].address))
      #expect(finding.contains(policy) && finding.contains("noeviction"))
    }
  }

  @Test func theDeadlineBoundsChecksOfUnreachableServers() async throws {
    try await withCluster(1) { cluster in
      try await cluster.servers[0].pause()
      // The node timeout is an hour, so only the deadline can end the call.
      let findings = await cluster.store.findings(deadline: time.now + .milliseconds(200))
      #expect(findings.map(\.kind) == [.unreachable])
    }
  }
}
