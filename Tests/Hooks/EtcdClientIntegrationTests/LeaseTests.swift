import EtcdClient
import LocalServers
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct LeaseTests {
  @Test(arguments: EtcdVersion.allCases)
  func leasesAreGrantedRenewedAndRevoked(version: EtcdVersion) async throws {
    try await withCluster(1, version) { _, client in
      let grant = try await client.grantLease(ttl: .milliseconds(59_001), timeout: testTimeout)
      #expect(grant.ttl == .seconds(60))
      try await client.put("leased", "1", lease: grant.lease)
      #expect(try await client.get("leased", timeout: testTimeout)?.lease == grant.lease)
      let timeLeft = try await client.timeToLive(of: grant.lease, timeout: testTimeout)
      #expect(try #require(timeLeft) <= .seconds(60))
      let kept = try await client.keepAlive(grant.lease, timeout: testTimeout)
      #expect(kept.ttl == .seconds(60))
      #expect(kept.header.raftTerm > 0)

      #expect(try await client.revoke(grant.lease, timeout: testTimeout))
      #expect(try await client.get("leased", timeout: testTimeout) == nil)
      #expect(try await !client.revoke(grant.lease, timeout: testTimeout))
      #expect(try await client.keepAlive(grant.lease, timeout: testTimeout).ttl == nil)
      #expect(try await client.timeToLive(of: grant.lease, timeout: testTimeout) == nil)
    }
  }

  @Test func aPutWithAnUnknownLeaseFails() async throws {
    try await withCluster(1) { _, client in
      let error = await #expect(throws: EtcdError.self) {
        try await client.put("key", "", lease: EtcdLease(99))
      }
      #expect(error?.kind == .leaseNotFound)
      #expect(error?.mayHaveRun == false)
    }
  }

  @Test func anExpiredLeaseDeletesItsKeys() async throws {
    try await withCluster(1) { _, client in
      // After a stall, the lease may have expired before the key is put.
      let grant = try await eventually("the key is put") { () -> EtcdLeaseGrant? in
        let grant = try await client.grantLease(ttl: .seconds(1), timeout: testTimeout)
        do throws(EtcdError) {
          try await client.put("short", "", lease: grant.lease)
          return grant
        } catch  where error.kind == .leaseNotFound {
          return nil
        }
      }
      try await waitUntil("the key is gone") { try await client.value("short") == nil }
      #expect(try await client.keepAlive(grant.lease, timeout: testTimeout).ttl == nil)
    }
  }
}
