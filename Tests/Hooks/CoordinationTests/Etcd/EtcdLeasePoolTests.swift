import Core
import EtcdClient
import LocalServers
import PodContract
import TestSupport
import Testing

@testable import Coordination

@Suite struct EtcdLeasePoolTests {
  /// A pool whose clock moves on by `delay` while a lease is granted.
  private func pool(
    delay: Duration, _ clock: ManualTime, _ granted: Observed<Int>
  ) -> EtcdLeasePool {
    EtcdLeasePool(time: clock) { ttl, _ in
      let start = clock.now
      clock.advance(by: delay)
      let number = granted.update {
        $0 += 1
        return $0
      }
      return .success(
        TimedEtcdLease(id: EtcdLease(Int64(number)), start: start, ttl: ttl, raftTerm: 1))
    }
  }

  @Test func aLeaseIsSharedButOnlyOncePerLock() async throws {
    let clock = ManualTime(.stopped)
    let granted = Observed(0)
    let pool = pool(delay: .zero, clock, granted)
    let ttl = Duration.seconds(60)
    let key = NamespacedKey(namespace: "team", key: "a")
    let deadline = clock.now + .seconds(60)
    let first = try #require(try await pool.lease(for: key, ttl: ttl, deadline: deadline))
    #expect(first.ttl == ttl + EtcdLeasePool.sharingWindow)
    for name in ["b", "c", "d"] {
      let other = NamespacedKey(namespace: "team", key: name)
      #expect(try await pool.lease(for: other, ttl: ttl, deadline: deadline)?.id == first.id)
    }
    // A lock gets the shared lease only once.
    #expect(try await pool.lease(for: key, ttl: ttl, deadline: deadline) == nil)
    clock.advance(by: EtcdLeasePool.sharingWindow)
    let later = clock.now + .seconds(60)
    #expect(try await pool.lease(for: key, ttl: ttl, deadline: later)?.id == EtcdLease(2))
    #expect(granted.current == 2)
  }

  /// Otherwise a slow etcd would never yield a lease.
  @Test func aSlowlyGrantedLeaseIsStillUsed() async throws {
    let clock = ManualTime(.stopped)
    let granted = Observed(0)
    let pool = pool(delay: EtcdLeasePool.sharingWindow * 3, clock, granted)
    let ttl = Duration.seconds(60)
    let key = NamespacedKey(namespace: "team", key: "a")
    for number: Int64 in [1, 2] {
      let lease = try await pool.lease(for: key, ttl: ttl, deadline: clock.now + .seconds(60))
      #expect(lease?.id == EtcdLease(number))
    }
    #expect(granted.current == 2)
  }
}
