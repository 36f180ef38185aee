import PodContract
import Testing

@testable import Coordination
@testable import EtcdClient

/// Compares the keys and values in etcd with `Tests/Hooks/Samples`. Running sidecars use etcd
/// themselves, so change the code and not the samples.
@Suite struct ReleasedEtcdLayoutTests {
  private static let file = "exactly-one-pod-hook/etcd.json"

  private func contender(of key: NamespacedKey, like etcdKey: String) throws -> String {
    let lease = try #require(etcdKey.split(separator: "/").last.flatMap { Int64($0, radix: 16) })
    return EtcdLockKeys(prefix: "", key: key).contender(EtcdLease(lease))
  }

  @Test(arguments: StoredSample.commits)
  func aClaimAndALockAreReadAndWrittenAsRecorded(commit: String) throws {
    let sample = try StoredSample(Self.file, of: commit)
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

  @Test func theLastHolderIsWhereItWasRecorded() throws {
    let held = try StoredSample(Self.file, of: "e14582fc").held
    let keys = EtcdLockKeys(prefix: "", key: held.key)
    let stored = try #require(held.entries.first { $0.key == keys.lastHolder })
    let id = try held.holder.value.lastHolderID(of: held.key, token: held.token)
    #expect(stored.value.first == id)
  }

  @Test(arguments: StoredSample.commits)
  func aWaiterIsWhereItWasRecorded(commit: String) throws {
    let sample = try StoredSample(Self.file, of: commit)
    let waiter = try #require(sample.held.waiter)
    let stored = try #require(sample.held.entries.first { $0.value == [waiter.text] })
    let keys = EtcdLockKeys(prefix: "", key: sample.held.key)
    #expect(keys.waiter(Waiter(id: try #require(waiter.claimID))) == stored.key)
    waiter.expectToBe(try waiter.value)
  }

  @Test(arguments: StoredSample.commits)
  func noticesAreWhereTheyWereRecorded(commit: String) throws {
    let sample = try StoredSample(Self.file, of: commit)
    for posted in sample.notices {
      let etcdKey = posted.entry.key
      #expect(try contender(of: posted.notice.storageKey, like: etcdKey) == etcdKey)
    }
  }
}
