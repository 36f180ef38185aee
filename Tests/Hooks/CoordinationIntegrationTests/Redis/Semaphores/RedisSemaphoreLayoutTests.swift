import Coordination
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

/// The Redis layout, which existing installations and other implementations share.
@Suite(.sharedSemaphoreServers) struct RedisSemaphoreLayoutTests {
  private static let day: Int64 = 24 * 3_600_000

  private func ttl(_ queue: SemaphoreRedis, _ key: String) async throws -> Int64 {
    try await queue.direct.command("PTTL", key).integer ?? 0
  }

  private func isUUID(_ text: String) -> Bool {
    let groups = text.split(separator: "-", omittingEmptySubsequences: false)
    return groups.map(\.utf8.count) == [8, 4, 4, 4, 12]
      && text.utf8.allSatisfy { "0123456789abcdef-".utf8.contains($0) }
  }

  @Test func aSemaphoreIsAListAndASortedSetOfUUIDs() async throws {
    let queue = try #require(SharedSemaphoreServers.redis)
    let key = NamespacedKey(namespace: "team", key: "layout")
    let holder = Holder.pod("a", uid: "u1")
    _ = try await queue.store.reconcile(key, 2500)
    let free = try await queue.placeholders(key)
    #expect(free.count == 2500 && Set(free).count == 2500)
    #expect(free.allSatisfy(isUUID))
    #expect(try await queue.direct.command("EXISTS", "heartbeat/team/layout").integer == 0)

    let before = try await queue.serverTime()
    let token = try #require(try await queue.store.acquire(key, 2500, as: holder))
    let after = try await queue.serverTime()
    // The first placeholder is consumed and is not used as the token.
    #expect(try await queue.placeholders(key) == Array(free.dropFirst()))
    #expect(isUUID(token.text) && !free.contains(token.text))
    let score = try #require(try await queue.heartbeats(key)[token.text])
    #expect(score >= before && score <= after)
    #expect(
      try await queue.direct.command("HGET", "holder/team/layout", token.text).string == holder.text
    )
    #expect(
      try await queue.direct.command("HGET", "semaphore/team/layout", "length").string == "2500")
    for name in ["queue", "heartbeat", "holder", "semaphore"] {
      let ttl = try await ttl(queue, "\(name)/team/layout")
      #expect((29 * Self.day...30 * Self.day).contains(ttl), "\(name)")
    }

    #expect(try await queue.store.release(key, token, "u1"))
    let back = try await queue.placeholders(key)
    #expect(back.count == 2500 && back.dropLast() == free.dropFirst())
    #expect(!back.contains(token.text) && isUUID(back[2499]))
    for name in ["heartbeat", "holder", "reclaimed"] {
      #expect(
        try await queue.direct.command("EXISTS", "\(name)/team/layout").integer == 0, "\(name)")
    }
    for name in ["queue", "semaphore"] {
      let ttl = try await ttl(queue, "\(name)/team/layout")
      #expect((Self.day - 3_600_000...Self.day).contains(ttl), "\(name)")
    }
  }

  /// A tenant with write access to its namespace's keys can store any value there.
  @Test func corruptValuesCauseNoOverflowAndHideNoHolder() async throws {
    let queue = try #require(SharedSemaphoreServers.redis)
    let key = NamespacedKey(namespace: "team", key: "spoilt")
    _ = try await queue.store.reconcile(key, 2)
    for name in ["length", "reclaimed", "lost", "over-length-ms"] {
      _ = try await queue.direct.command("HSET", "semaphore/\(key)", name, "9223372036854775807")
    }
    let counts = try await queue.store.counts(key)
    for number in [counts.length ?? -1, counts.reclaimed, counts.lost] {
      #expect((0...1 << 40).contains(number))
    }
    _ = try await queue.direct.command("DEL", "semaphore/\(key)")
    _ = try await queue.direct.command("SET", "semaphore/\(key)", "text")
    let deadline = later
    let result = try await queue.store.isolatingKeyFailure(deadline: deadline) {
      () throws(StoreError) in
      try await queue.store.counts(key, deadline: deadline)
    }
    #expect("\(result)".contains("WRONGTYPE"))
    _ = try await queue.direct.command("DEL", "semaphore/\(key)", "queue/\(key)")
  }

  @Test func aTombstoneRecordsItsTimeAndExpires() async throws {
    let queue = try #require(SharedSemaphoreServers.redis)
    let key = NamespacedKey(namespace: "team", key: "tombstone")
    func score(_ token: Token) async throws -> Double? {
      try await queue.direct.command("ZSCORE", "reclaimed/\(key)", token.text).seconds
    }
    let token = try await queue.store.permit(key, of: 1, as: .pod("a", uid: "u1"))
    try await queue.age(key, by: .seconds(121))
    let before = try await queue.serverTime()
    #expect(try await queue.store.reconcile(key, 1).reclaimed == 1)
    #expect(try #require(try await score(token)) <= -before)
    #expect(try await queue.direct.command("EXISTS", "holder/\(key)").integer == 0)
    let ttl = try await ttl(queue, "reclaimed/\(key)")
    #expect((Self.day - 3_600_000...Self.day).contains(ttl))
    _ = try await queue.store.acquire(key, 1)
    #expect(try #require(try await score(token)) >= before)
    _ = try await queue.store.renew(key, token, as: .pod("a", uid: "u1"))
    #expect(try await queue.direct.command("EXISTS", "reclaimed/\(key)").integer == 0)
    let about = try await queue.strings("HMGET", "semaphore/\(key)", "reclaimed", "lost")
    #expect(about == ["1", "1"])
  }

  @Test func tombstonesAreBoundedInNumberAndTime() async throws {
    let queue = try #require(SharedSemaphoreServers.redis)
    let store = queue.store
    let key = NamespacedKey(namespace: "team", key: "graveyard")
    let old = try await store.permit(key, of: 3000)
    try await queue.age(key, by: .seconds(121))
    _ = try await store.reconcile(key, 3000)
    try await queue.age(key, by: .seconds(24 * 3600))
    let count = Soak.size(1100, soaking: 2200)
    let tokens = try await withThrowingTaskGroup(of: Token?.self) { group in
      for _ in 0..<count { group.addTask { try await store.acquire(key, 3000) } }
      return try await group.reduce(into: []) { $0.append($1) }
    }
    try await queue.age(key, by: .seconds(121))
    #expect(try await store.reconcile(key, 3000).reclaimed == count + 1)
    #expect(try await queue.direct.command("ZCARD", "reclaimed/\(key)").integer == 1000)
    #expect(
      try await queue.direct.command("ZSCORE", "reclaimed/\(key)", old.text).isNull)
    var lost = 0
    for token in tokens.prefix(50) {
      #expect(try await store.renew(key, try #require(token), as: .pod("a")).isLost)
      lost += 1
    }
    #expect(try await store.counts(key).lost <= lost)
    #expect(try await store.counts(key).numbers == [3000, 3000, 0])
  }

  @Test(arguments: SemaphoreKind.redisVersions)
  func callsThatChangeNothingWriteNothing(kind: SemaphoreKind) async throws {
    try await withSemaphoreRedis(settings: kind.redisSettings) { queue in
      func changes() async throws -> Substring? {
        try await queue.direct.command("INFO", "persistence").string?
          .split(whereSeparator: \.isNewline)
          .first { $0.hasPrefix("rdb_changes_since_last_save:") }
      }
      let key = NamespacedKey(namespace: "team", key: "unchanged")
      let token = try await queue.store.permit(key, of: 3, as: .pod("a", uid: "u1"))
      _ = try await queue.store.reconcile(key, 3)
      let before = try await changes()
      #expect(before != nil)
      for _ in 0..<10 {
        _ = try await queue.store.reconcile(key, 3)
        _ = try await queue.store.counts(key)
        _ = try await queue.store.permits(key)
        _ = try await queue.store.permit(key, token: token, deadline: later)
        _ = try await queue.store.release(key, token, "u2")
        _ = try await queue.store.renew(key, token, as: .pod("b", uid: "u2"))
        _ = try await queue.store.acquire(key, 1)
      }
      #expect(try await changes() == before)
      _ = try await queue.store.renew(key, token, as: .pod("a", uid: "u1"))
      #expect(try await changes() != before)
    }
  }

  @Test func storesWithDifferentPrefixesAreIsolated() async throws {
    try await withSemaphoreRedis(stores: PrefixTests.prefixes.map { .prefix($0) }) { queue in
      let key = NamespacedKey(namespace: "team", key: "a*")
      for (index, store) in queue.stores.enumerated() {
        _ = try await store.permit(key, of: index + 2)
      }
      for (index, (prefix, store)) in zip(PrefixTests.prefixes, queue.stores).enumerated() {
        #expect(try await store.counts(key).numbers == [index + 2, index + 1, 1])
        #expect(
          try await queue.direct.command("LLEN", prefix + "queue/team/a*").integer
            == Int64(index + 1))
        #expect(try await queue.direct.command("ZCARD", prefix + "heartbeat/team/a*").integer == 1)
        #expect(try await store.keys(deadline: later) == [key], "\(prefix)")
      }
    }
  }

  @Test(arguments: ["queue", "heartbeat"])
  func aKeyOfTheWrongTypeIsReportedAndNothingIsTaken(name: String) async throws {
    let queue = try #require(SharedSemaphoreServers.redis)
    let key = NamespacedKey(namespace: "hostile", key: name)
    _ = try await queue.store.reconcile(key, 3)
    try await queue.direct.command("DEL", "\(name)/\(key)")
    try await queue.direct.command("SET", "\(name)/\(key)", "x")
    for error in [
      try await storeError { try await queue.store.reconcile(key, 3) },
      try await storeError { try await queue.store.acquire(key, 3) },
      try await storeError { try await queue.store.counts(key) },
    ] {
      #expect(error.kind == .noQuorum && error.memberCount == 1)
      #expect(error.failures.map(\.address) == [queue.server.address])
      #expect(error.description.contains("WRONGTYPE") && error.description.contains("\(key)"))
    }
    try await queue.direct.command("DEL", "\(name)/\(key)")
    #expect(try await queue.store.reconcile(key, 3).numbers == [3, 3, 0])
  }

  @Test(arguments: ["", " ", "x", "- x", "-", "u1", "u1 {", "{}", "\u{0}"])
  func anInvalidHolderValueIsIgnored(text: String) async throws {
    let queue = try #require(SharedSemaphoreServers.redis)
    let key = NamespacedKey(namespace: "hostile", key: "holder-\(text)")
    let token = try await queue.store.permit(key, of: 1)
    try await queue.direct.command("HSET", "holder/\(key)", token.text, text)
    #expect(try await queue.store.counts(key).oldest?.holder == nil)
    #expect(try await queue.store.permits(key).map(\.holder) == [nil])
    #expect(try await queue.store.permits(key).map(\.token) == [token])
  }

  @Test(arguments: SemaphoreKind.redisVersions)
  func scriptsAreReloadedAfterAFlush(kind: SemaphoreKind) async throws {
    try await withSemaphoreRedis(settings: kind.redisSettings) { queue in
      let key = NamespacedKey(namespace: "team", key: "flushed")
      func flush() async throws { try await queue.direct.command("SCRIPT", "FLUSH") }
      for _ in 0..<3 {
        try await flush()
        _ = try await queue.store.reconcile(key, 2)
        try await flush()
        let token = try #require(try await queue.store.acquire(key, 2))
        try await flush()
        #expect(try await queue.store.renew(key, token, as: .pod("a")) == .alive)
        try await flush()
        #expect(try await queue.store.counts(key).numbers == [2, 1, 1])
        try await flush()
        #expect(try await queue.store.isInFlight(key, token))
        try await flush()
        #expect(try await queue.store.permits(key).count == 1)
        try await flush()
        #expect(try await queue.store.release(key, token))
      }
    }
  }

  @Test func aServerWithoutPersistenceIsReported() async throws {
    let settings = RedisServer.Settings(arguments: [
      "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru",
    ])
    try await withSemaphoreRedis(settings: settings) { queue in
      let findings = await queue.store.findings(deadline: later).map(\.message)
      #expect(findings.count == 2)
      #expect(findings.allSatisfy { $0.contains(queue.server.address) })
      #expect(findings[0].contains("appendfsync always"))
      #expect(findings[1].contains("noeviction"))
    }
    try await withSemaphoreRedis(settings: .init(appendOnly: true)) { queue in
      #expect(await queue.store.findings(deadline: later).isEmpty)
    }
  }

  @Test func tokensAreUUIDsOfVersion4() {
    var random = SeededRandom(seed: 1)
    let tokens = (0..<1000).map { _ in Token.uuid(using: &random).text }
    #expect(Set(tokens).count == 1000)
    #expect(tokens.allSatisfy(isUUID))
    #expect(tokens.allSatisfy { Array($0)[14] == "4" && "89ab".contains(Array($0)[19]) })
    // Every other digit takes every value.
    for index in [0, 7, 9, 15, 17, 20, 24, 35] {
      #expect(Set(tokens.map { Array($0)[index] }).count == 16)
    }
  }
}
