import Coordination
import Core
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  /// What holds for locks and permits alike, in every store.
  @Suite(.sharedServers, .sharedSemaphoreServers) struct KeyStoreTests {
    enum Kind: Sendable {
      case lock(StoreKind)
      case permit(SemaphoreKind)
    }

    static let kinds = StoreKind.allCases.map(Kind.lock) + SemaphoreKind.allCases.map(Kind.permit)

    /// Keys with characters that are special in shells, patterns, paths or Unicode.
    static let specialKeys = [
      "*", "a*", "[ab]", "?", "\\", "\\*", "^", "a b", " ", "a/b", "a/", "/a", "//", "é",
      "e\u{301}",
      "\u{301}x", "鍵", "🔑", "\"", "'", "{a}", "a\nb", "a\r\nb", "\u{0}", "-", "_fence", "$", "%2F",
      String(repeating: "k", count: 5000),
    ]

    private func keyStore(_ kind: Kind) throws -> any KeyStore {
      switch kind {
      case .lock(let kind): Locks(try store(kind), time: time)
      case .permit(let kind): Semaphores(try store(kind), time: time)
      }
    }

    @Test(arguments: kinds)
    func aKeyWithOneGrantRefusesTheNextCallerAndNamesItsHolder(kind: Kind) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "full")
      let token = try await store.hold(key, as: .pod("a", uid: "u1"))
      let record = try #require(try await store.refusal(key))
      #expect(record.grants.map(\.token) == [token])
      #expect(record.holders == [.pod("a", uid: "u1")])
      #expect(record.usedCount == 1)
    }

    @Test(arguments: kinds)
    func aPlaceKeepsAFreeKeyUntilItIsLeft(kind: Kind) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "kept")
      try await store.joinWaitQueue(
        key, Waiter(id: "a1"), as: .pod("a", uid: "u1"), deadline: later)
      #expect(try await store.refusal(key)?.waitingCount == 1)
      #expect(try await store.read(key, .current, deadline: later).hasWaiter("u1"))
      try await store.leaveWaitQueue(key, Waiter(id: "a1"), deadline: later)
      try await waitUntil("the key is granted") { try await store.refusal(key) == nil }
    }

    // MARK: Releasing

    @Test(arguments: kinds)
    func onlyTheHolderReleases(kind: Kind) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "released")
      let token = try await store.hold(key, as: .pod("a", uid: "u1"))
      #expect(try await !store.release(key, token: .random(), podUID: "u1", deadline: later))
      #expect(try await !store.release(key, token: token, podUID: "u2", deadline: later))
      #expect(try await !store.release(key, token: token, podUID: nil, deadline: later))
      #expect(try await store.tokens(key) == [token])

      #expect(try await store.release(key, token: token, podUID: "u1", deadline: later))
      #expect(try await store.tokens(key) == [])
      #expect(try await !store.release(key, token: token, podUID: "u1", deadline: later))
      // A repeated release must not have added a permit.
      #expect(try await store.hold(key) != token)
      #expect(try await store.refusal(key) != nil)
    }

    @Test(arguments: kinds, [nil, "u1"])
    func anUnboundClaimIsReleasedByItsToken(kind: Kind, podUID: String?) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "claim-released-\(podUID ?? "")")
      let claim = try await store.hold(key)
      #expect(try await store.release(key, token: claim, podUID: podUID, deadline: later))
      #expect(try await store.tokens(key) == [])
    }

    @Test(arguments: kinds)
    func aBackgroundReleaseCompletes(kind: Kind) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "given-back")
      let other = NamespacedKey(namespace: "team", key: "not-given-back")
      let token = try await store.hold(key, as: .pod("a", uid: "u1"))
      let kept = try await store.hold(other, as: .pod("a", uid: "u1"))
      store.releaseInBackground(other, token: kept, podUID: nil)
      store.releaseInBackground(other, token: kept, podUID: "u2")
      store.releaseInBackground(other, token: token, podUID: "u1")
      store.releaseInBackground(key, token: token, podUID: "u1")
      try await waitUntil("the key is free") { try await store.tokens(key).isEmpty }
      #expect(try await store.tokens(other) == [kept])
    }

    @Test(arguments: kinds)
    func aBackgroundReleaseDoesNotAffectTheNextHolder(kind: Kind) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "given-back-late")
      for _ in 0..<Soak.size(10, soaking: 50) {
        let first = try await store.hold(key)
        _ = try await store.release(key, token: first, podUID: nil, deadline: later)
        store.releaseInBackground(key, token: first, podUID: nil)
        let second = try await store.hold(key)
        store.releaseInBackground(key, token: first, podUID: nil)
        #expect(try await store.tokens(key) == [second])
        #expect(try await store.release(key, token: second, podUID: nil, deadline: later))
      }
    }

    // MARK: Reading

    @Test(arguments: kinds)
    func keysMayContainSpecialCharacters(kind: Kind) async throws {
      let store = try keyStore(kind)
      let keys = Self.specialKeys.map { NamespacedKey(namespace: "odd", key: $0) }
      var tokens: [NamespacedKey: Token] = [:]
      // Hold all at once, to show that none collide.
      for key in keys { tokens[key] = try await store.hold(key, as: .pod(key.key)) }
      let listed = try await store.keys(deadline: later).filter { $0.namespace == "odd" }
      #expect(Set(listed) == Set(keys))
      #expect(listed.count == keys.count)
      for key in keys {
        let token = try #require(tokens[key])
        let record = try await store.refusal(key)
        #expect(record?.grants.map(\.token) == [token])
        #expect(record?.holders == [.pod(key.key)])
        #expect(try await store.release(key, token: token, podUID: nil, deadline: later))
        #expect(try await store.tokens(key) == [])
      }
    }

    @Test(arguments: kinds)
    func aReadShowsTheWholeHolderAndChangesNothing(kind: Kind) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "looked-at")
      let holder = Holder(
        pod: "web-\u{1F511}-\"x\"\u{0}", isGeneratedName: true, podUID: "u1", node: "n 1",
        owner: "ReplicaSet/web-5d", since: 1_700_000_123)
      let token = try await store.hold(key, as: holder)
      for scope in [KeyRecord.Scope.summary, .current, .recent] {
        let record = try await store.read(key, scope, deadline: later)
        #expect(record.holders == [holder])
        #expect(record.grant(boundTo: "u1")?.token == token)
      }
      #expect(try await store.grants(key, token: token, deadline: later).map(\.holder) == [holder])
      #expect(try await store.grants(key, token: .uuid(), deadline: later) == [])
    }

    @Test(arguments: kinds)
    func anUnknownKeyIsFreeAndNotListed(kind: Kind) async throws {
      let store = try keyStore(kind)
      let key = NamespacedKey(namespace: "team", key: "unknown")
      let record = try await store.read(key, .current, deadline: later)
      #expect(record.grantCount == 0)
      #expect(record.waitingCount == 0)
      #expect(try await !store.keys(deadline: later).contains(key))
    }

    @Test(arguments: kinds)
    func manyKeysAreListedInOrder(kind: Kind) async throws {
      let store = try keyStore(kind)
      let keys = (1000..<Soak.size(1040, soaking: 1400)).map {
        NamespacedKey(namespace: "listed", key: "\($0)")
      }
      var random = SeededRandom(seed: 1)
      for (index, key) in keys.enumerated().shuffled(using: &random) {
        // Some semaphores have only free permits, some only one in flight, and some both.
        if index % 3 == 0, store.resource == .permit {
          try await store.setLength(1, of: key, deadline: later)
        } else {
          _ = try await store.hold(key, length: max(index % 3, 1))
        }
      }
      #expect(try await store.keys(deadline: later).filter { $0.namespace == "listed" } == keys)
    }

    @Test(arguments: kinds)
    func aHealthyStorePassesItsChecks(kind: Kind) async throws {
      try await keyStore(kind).backend.check(deadline: later)
    }
  }
}

extension KeyStore {
  private func attempt(_ key: NamespacedKey, as holder: Holder, length: Int) async throws
    -> KeyAcquisition
  {
    let terms = ClaimTerms(lifetime: .seconds(300), expiration: .seconds(10))
    return try await acquire(key, length: length, as: holder, terms, deadline: later)
  }

  /// Acquires a key that must be free.
  fileprivate func hold(_ key: NamespacedKey, as holder: Holder = .pod("a"), length: Int = 1)
    async throws -> Token
  {
    let result = try await attempt(key, as: holder, length: length)
    let token = if case .granted(let token, _) = result { token } else { Token?.none }
    return try #require(token, "\(key) is not free")
  }

  /// Tries to acquire a key of length 1. Returns nil if that succeeds.
  fileprivate func refusal(_ key: NamespacedKey) async throws -> KeyRecord? {
    guard case .refused(let record) = try await attempt(key, as: .pod("b"), length: 1) else {
      return nil
    }
    return record
  }

  fileprivate func tokens(_ key: NamespacedKey) async throws -> [Token] {
    try await grants(key, token: nil, deadline: later).map(\.token)
  }
}
