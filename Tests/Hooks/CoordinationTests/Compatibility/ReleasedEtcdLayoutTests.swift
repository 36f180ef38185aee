import PodContract
import Testing

@testable import Coordination
@testable import EtcdClient

/// Compares the keys and values in etcd with `Tests/Hooks/Samples`. Running sidecars use etcd
/// themselves, so change the code and not the samples.
@Suite struct ReleasedEtcdLayoutTests {
  private let sample: StoredSample

  init() throws { sample = try StoredSample("exactly-one-pod-hook/etcd.json") }

  private func contender(of key: NamespacedKey, like etcdKey: String) throws -> String {
    let lease = try #require(etcdKey.split(separator: "/").last.flatMap { Int64($0, radix: 16) })
    return EtcdLockKeys(prefix: "", key: key).contender(EtcdLease(lease))
  }

  @Test func aClaimAndALockAreReadAndWrittenAsRecorded() throws {
    for state in [sample.claimed, sample.held] {
      let stored = try #require(state.entries.first { $0.key == state.token.text })
      let key = Array(stored.key.utf8)
      let value = Array(stored.value[0].utf8)
      let entry = EtcdLockEntry(EtcdKeyValue(key: key, value: value, createRevision: 1, lease: nil))
      state.holder.expectToBe(entry.holder)
      #expect(entry.record.token == state.token)
      #expect(EtcdLockKeys.lockKey(of: key, prefix: "") == state.key)
      #expect(EtcdLockKeys(prefix: "", key: state.key).mayOwn(state.token))

      let nonce = Token(String(stored.value[0].prefix { $0 != " " }))
      #expect(try contender(of: state.key, like: stored.key) == stored.key)
      #expect(try EtcdLockEntry.value(nonce: nonce, holder: state.holder.value) == value)
    }
  }

  @Test func aWaiterIsWhereItWasRecorded() throws {
    let waiter = try #require(sample.held.waiter)
    let stored = try #require(sample.held.entries.first { $0.value == [waiter.text] })
    let keys = EtcdLockKeys(prefix: "", key: sample.held.key)
    #expect(keys.waiter(Waiter(id: try #require(waiter.claimID))) == stored.key)
    waiter.expectToBe(try waiter.value)
  }

  @Test func noticesAreWhereTheyWereRecorded() throws {
    for posted in sample.notices {
      let etcdKey = posted.entry.key
      #expect(try contender(of: posted.notice.storageKey, like: etcdKey) == etcdKey)
    }
  }
}
