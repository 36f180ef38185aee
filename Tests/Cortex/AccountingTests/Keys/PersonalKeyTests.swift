import Core
import FoundationEssentials
import JSON
import LLMProtocols
import LocalServers
import Logging
import Redis
import TestSupport
import Testing

@testable import Accounting

@Suite(.sharedServers) struct PersonalKeyTests {
  private static func key(_ secret: String, of owner: String = "ada", age days: Int = 0)
    -> PersonalKey
  {
    let creation = SystemTime().unixSeconds - days * 86_400
    return PersonalKey(
      keyHash: SHA256Hash(of: secret), owner: owner, label: secret, userPrefix: "",
      creation: creation, expiry: creation + 30 * 86_400)
  }

  private func store(_ kind: StoreKind) throws -> any PersonalKeyStore {
    switch kind {
    case .memory: return MemoryPersonalKeyStore()
    case .redis6: return RedisPersonalKeyStore(client: try #require(SharedServers.redis6))
    case .redis7: return RedisPersonalKeyStore(client: try #require(SharedServers.redis7))
    case .redis8: return RedisPersonalKeyStore(client: try #require(SharedServers.redis8))
    }
  }

  private func withRing(_ body: (KeyRing) async throws -> Void) async throws {
    let folder = try TemporaryDirectory.make()
    defer { try? FileManager.default.removeItem(atPath: folder) }
    let text =
      #"{"teams": {"eng": {"personal_keys": true}}, "users": {"ada": {"team": "eng"}}, "keys": []}"#
    try Data(text.utf8).write(to: URL(filePath: "\(folder)/keys.json"))
    try await body(KeyRing(path: "\(folder)/keys.json", logger: .silent))
  }

  /// Replicas read after every change, after a few, and on one Redis after more than it keeps.
  @Test(arguments: StoreKind.allCases)
  func eachReplicaHasTheStoresKeysAndNoOwnerExceedsTheLimit(kind: StoreKind) async throws {
    let store = try store(kind)
    try await withRing { ring in
      var random = SeededRandom(seed: 1)
      var model: [PersonalKey] = []
      let replicas = [1, 37, 1700].map { (interval: Int) in
        (interval, PersonalKeyCache(store: store, file: ring, logger: .silent))
      }
      for step in 0...(kind == .redis7 ? 1700 : 111) {
        let owner = "user \(Int.random(in: 0..<3, using: &random))"
        if step % 2 == 0 || model.isEmpty {
          let key = Self.key("key-\(step)", of: owner)
          let hasRoom = model.count { $0.owner == owner } < 2
          #expect(try await store.add(key, limit: 2) == hasRoom)
          if hasRoom { model.append(key) }
        } else if step % 10 != 1 {
          let key = model.remove(at: Int.random(in: model.indices, using: &random))
          try await store.remove([key.keyHash])
        }
        for (interval, replica) in replicas
        where step % interval == 0 && (interval > 1 || step < 99) {
          await replica.read()
          #expect(Set(replica.all.map(\.label)) == Set(model.map(\.label)), "step \(step)")
        }
      }
    }
  }

  @Test func aCopyAdmitsNobodyFourSecondsAfterItsLastRead() async throws {
    let time = ManualTime()
    let store = MemoryPersonalKeyStore()
    let key = Self.key("a")
    _ = try await store.add(key, limit: 1)
    try await withRing { ring in
      let cache = PersonalKeyCache(store: store, file: ring, time: time, logger: .silent)
      await cache.read()
      time.advance(by: .milliseconds(3900))
      #expect(cache.key(withHash: key.keyHash) != nil)
      time.advance(by: .milliseconds(100))
      #expect(cache.key(withHash: key.keyHash) == nil)
    }
  }

  /// The team's present lifetime can shorten that of a key, but not extend it.
  @Test(arguments: [(29, 30, 200), (30, 30, 401), (6, 7, 200), (7, 7, 401), (30, 90, 401)])
  func aKeyExpires(age: Int, days: Int, status: Int) throws {
    let text = """
      {"teams": {"eng": {"personal_keys": true, "personal_key_days": \(days)}}, "keys": []}
      """
    #expect(
      try self.status(of: Self.key("a", age: age), in: APIKeysReader.read(Array(text.utf8)))
        == status)
  }

  @Test func aKeyEndsWithItsOwnersIssuer() throws {
    let text = #"{"teams": {"eng": {"personal_keys": true}}, "users": {"*": {}}, "keys": []}"#
    var file = try APIKeysReader.read(Array(text.utf8))
    let key = PersonalKey(
      keyHash: SHA256Hash(of: "a"), owner: "partner:ada", label: "a", userPrefix: "partner:",
      creation: SystemTime().unixSeconds, expiry: .max)
    #expect(status(of: key, in: file) == 403)
    file.userPrefixes = ["partner:"]
    #expect(status(of: key, in: file) == 200)
  }

  @Test func expiredKeysMakeRoom() async throws {
    let store = MemoryPersonalKeyStore()
    for number in 0..<PersonalKeyService.maximumPerOwner {
      _ = try await store.add(Self.key("old-\(number)", age: 31), limit: .max)
    }
    try await withRing { ring in
      let cache = PersonalKeyCache(store: store, file: ring, pause: .zero, logger: .silent)
      let service = PersonalKeyService(store: store, cache: cache, file: ring, logger: .silent)
      async let _: Void? = try? cache.run()
      let caller = try Caller(
        "ada", key: nil, claimedTeams: nil, token: SignedInUser(name: "ada", teams: nil),
        in: ring.current, defaultTools: [])
      _ = try await service.create(named: "old-1", for: caller)
      #expect(store.changes(since: nil).keys.count == 1)
    }
  }

  private func status(of key: PersonalKey, in file: APIKeys) -> Int {
    do {
      _ = try Caller(key.owner, key: key.entry, claimedTeams: ["eng"], in: file, defaultTools: [])
      return 200
    } catch {
      return error.status
    }
  }
}
