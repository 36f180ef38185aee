import TestSupport
import Testing

@testable import EtcdClient

/// The simulator's key space, whose file is linked into this folder, responds like a real etcd.
@Suite(.timeLimit(.minutes(5))) struct EtcdKeySpaceTests {
  @Test(arguments: EtcdVersion.allCases, [UInt64.random(in: 0 ... .max)])
  func randomTransactionsHaveTheSameResults(version: EtcdVersion, seed: UInt64) async throws {
    try await withCluster(1, version) { _, client in
      var model = EtcdKeySpace()
      var generator = TransactionGenerator(random: SeededRandom(seed: seed))
      var revoked: Set<Int64> = []
      for step in 0..<Soak.size(300, soaking: 10_000) {
        if step.isMultiple(of: 20) {
          let grant = try await client.grantLease(ttl: .seconds(3600), timeout: testTimeout)
          generator.leases = generator.leases.suffix(2) + [grant.lease]
        } else if step % 20 == 10, generator.leases.count == 3 {
          let lease = generator.leases[0]
          try await client.revoke(lease, timeout: testTimeout)
          model.deleteKeys(ofLease: lease.id)
          revoked.insert(lease.id)
        }
        generator.revision = model.revision
        let transaction = generator.transaction()
        guard
          let response = model.transact(transaction.message, hasLease: { !revoked.contains($0) })
        else {
          let error = await #expect(throws: EtcdError.self) {
            try await client.transaction(transaction, timeout: testTimeout)
          }
          try #require(error?.kind == .leaseNotFound)
          continue
        }
        let real = try await client.transaction(transaction, timeout: testTimeout)
        let modelled = EtcdTransactionResult(response, mayHaveRunBefore: false)
        try #require(real.succeeded == modelled.succeeded && real.header.revision == model.revision)
        for index in response.responses.indices {
          try #require(real.keyValues(at: index) == modelled.keyValues(at: index))
          try #require(real.range(at: index)?.hasMore == modelled.range(at: index)?.hasMore)
        }
      }
    }
  }
}

/// Makes transactions on four keys. Each writes at most one, because etcd leaves the order of keys
/// with the same create revision open.
private struct TransactionGenerator {
  private static let keys = ["a/1", "a/2", "a/3", "b/1"]

  var random: SeededRandom
  var leases: [EtcdLease] = []
  var revision: Int64 = 1

  mutating func transaction() -> EtcdTransaction {
    let nested = EtcdTransaction(if: [condition()], then: [write()])
    return EtcdTransaction(
      if: (0..<pick([0, 1, 2])).map { _ in condition() },
      then: [read(), pick([write(), .transaction(nested)]), read()], else: [write(), read()])
  }

  private mutating func pick<Value>(_ values: [Value]) -> Value {
    values[.random(in: values.indices, using: &random)]
  }

  private mutating func range() -> EtcdKeyRange {
    pick([
      .key(pick(Self.keys)), .prefix("a/"), .prefix("a/", after: Array("a/1".utf8)), .prefix(""),
    ])
  }

  private mutating func condition() -> EtcdCompare {
    let recent = pick([0, revision, revision - 1, revision - 3])
    let targets: [EtcdCompare.Target] = [.createRevision(recent), .value([2])]
    return EtcdCompare(range(), pick([.equal, .less, .greater]), pick(targets))
  }

  private mutating func read() -> EtcdTransaction.Operation {
    .range(
      EtcdRange(
        range(), limit: pick([0, 1, 2]), order: pick([.key, .createRevision]),
        keysOnly: pick([false, true])))
  }

  private mutating func write() -> EtcdTransaction.Operation {
    if pick([true, false, false, false]) { return .delete(range()) }
    return .put(pick(Self.keys), [pick([1, 2, 3])], lease: pick(leases + [nil]))
  }
}
