import EtcdClient
import LocalServers
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct KeyValueTests {
  @Test(arguments: EtcdVersion.allCases)
  func aTransactionIsRunIfItsConditionsHold(version: EtcdVersion) async throws {
    try await withCluster(1, version) { _, client in
      let create = EtcdTransaction(
        if: [.isEmpty(.prefix("lock/"))], then: [.put("lock/a", "1")],
        else: [.range(EtcdRange(.prefix("lock/"), limit: 1, order: .createRevision))])
      let first = try await client.transaction(create, timeout: testTimeout)
      #expect(first.succeeded)
      #expect(!first.mayHaveRunBefore)
      let second = try await client.transaction(create, timeout: testTimeout)
      #expect(!second.succeeded)
      let owner = try #require(second.keyValues(at: 0).first)
      #expect(owner.keyText == "lock/a")
      #expect(owner.valueText == "1")
      #expect(owner.createRevision == first.header.revision)
      #expect(owner.lease == nil)

      // An update keeps the create revision.
      let changed = try await client.transaction(
        EtcdTransaction(
          if: [
            .value(of: "lock/a", is: Array("1".utf8)),
            EtcdCompare(.key("lock/a"), .greater, .createRevision(0)),
          ],
          then: [.put("lock/a", "2"), .get("lock/a")]), timeout: testTimeout)
      #expect(changed.succeeded)
      #expect(changed.keyValues(at: 1).first?.createRevision == owner.createRevision)
      #expect(changed.keyValues(at: 1).first?.valueText == "2")

      let deleted = try await client.transaction(
        EtcdTransaction(then: [.delete(.prefix("lock/"))]),
        timeout: testTimeout)
      #expect(deleted.succeeded)
      #expect(try await client.get("lock/a", timeout: testTimeout) == nil)
    }
  }

  @Test(arguments: EtcdVersion.allCases)
  func rangesAreSortedAndLimited(version: EtcdVersion) async throws {
    try await withCluster(1, version) { _, client in
      for key in ["p/c", "p/a", "p/b", "q"] { try await client.put(key, "of \(key)") }
      let byKey = try await client.range(EtcdRange(.prefix("p/")), timeout: testTimeout)
      #expect(byKey.keyValues.map(\.keyText) == ["p/a", "p/b", "p/c"])
      let byAge = try await client.range(
        EtcdRange(.prefix("p/"), limit: 2, order: .createRevision), timeout: testTimeout)
      #expect(byAge.keyValues.map(\.keyText) == ["p/c", "p/a"])
      #expect(byAge.hasMore)
      let oldest = try await client.range(
        EtcdRange(
          .prefix("p/"), limit: 1, order: .createRevision, keysOnly: true),
        timeout: testTimeout)
      #expect(oldest.keyValues.map(\.keyText) == ["p/c"])
      #expect(oldest.keyValues.first?.value.isEmpty == true)
      let all = try await client.range(EtcdRange(.prefix("")), timeout: testTimeout)
      #expect(all.keyValues.count == 4)
      let page = try await client.range(
        EtcdRange(.prefix("p/", after: Array("p/a".utf8))), timeout: testTimeout)
      #expect(page.keyValues.map(\.keyText) == ["p/b", "p/c"])
    }
  }

  @Test func binaryKeysAndValuesArePreserved() async throws {
    try await withCluster(1) { _, client in
      let key = Array(UInt8.min...UInt8.max)
      let value = Array(key.reversed())
      _ = try await client.transaction(
        EtcdTransaction(then: [.put(key: key, value: value, lease: nil)]),
        timeout: testTimeout)
      let result = try await client.range(EtcdRange(.key(key)), timeout: testTimeout)
      #expect(result.keyValues.first?.key == key)
      #expect(result.keyValues.first?.value == value)
      #expect(result.keyValues.first?.keyText == nil)
      // A prefix that ends in 0xFF bytes needs a carry to find the end of its range.
      _ = try await client.transaction(
        EtcdTransaction(then: [.put(key: [0xFF, 0xFF, 1], value: [], lease: nil)]),
        timeout: testTimeout)
      let last = try await client.range(EtcdRange(.prefix([0xFF, 0xFF])), timeout: testTimeout)
      #expect(last.keyValues.map(\.key) == [[0xFF, 0xFF, 1]])
    }
  }

  @Test func aRejectedRequestIsNotRetried() async throws {
    try await withCluster(1) { _, client in
      let error = await #expect(throws: EtcdError.self) {
        try await client.transaction(
          EtcdTransaction(then: [.put("twice", "1"), .put("twice", "2")]),
          timeout: testTimeout)
      }
      #expect(error?.kind == .refused)
      #expect(error?.mayHaveRun == false)
      #expect(error?.message.contains("duplicate key") == true)
      #expect(client.failingMembers.isEmpty)
    }
  }

  @Test func anOversizedResponseIsAnError() async throws {
    try await withEtcdServers(count: 1, settings: EtcdVersion.v3_4.settings()) { servers in
      try await withClient(servers, configure: { $0.maximumMessageBytes = 100_000 }) { client in
        for number in 0..<3 {
          try await client.put("big/\(number)", String(repeating: "x", count: 50_000))
        }
        await #expect(throws: EtcdError.self) {
          try await client.range(EtcdRange(.prefix("big/")), timeout: .seconds(2))
        }
        #expect(try await client.value("big/0")?.count == 50_000)
      }
    }
  }

  @Test func manyConcurrentCallsAllComplete() async throws {
    let calls = Soak.size(150, soaking: 500)
    try await withCluster(1) { _, client in
      try await withThrowingTaskGroup(of: Void.self) { group in
        for number in 0..<calls { group.addTask { try await client.put("many/\(number)", "") } }
        try await group.waitForAll()
      }
      let all = try await client.range(EtcdRange(.prefix("many/")), timeout: testTimeout)
      #expect(all.keyValues.count == calls)
    }
  }

  @Test func aCancelledCallEndsAtOnce() async throws {
    try await withCluster(1) { servers, client in
      try await client.put("key", "")
      try await servers[0].pause()
      let task = Task { try await client.get("key", timeout: testTimeout) }
      task.cancel()
      let error = await #expect(throws: EtcdError.self) { try await task.value }
      #expect(error?.kind == .cancelled)
      try servers[0].resume()
      #expect(try await client.value("key") == "")
    }
  }
}
