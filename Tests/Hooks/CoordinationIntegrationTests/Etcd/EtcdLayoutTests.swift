import LocalServers
import PodContract
import TestSupport
import Testing

@testable import Coordination

@Suite(.timeLimit(.minutes(5))) struct EtcdLayoutTests {
  @Test func lockKeysArePercentEncoded() {
    #expect(EtcdPath.encoded("plain-Key_1.é鍵🔑") == "plain-Key_1.é鍵🔑")
    #expect(EtcdPath.encoded("a/b%c") == "a%2Fb%25c")
    #expect(
      EtcdPath.encoded(" \t\n\u{0}\u{7F}\u{A0}\u{2003}\u{85}")
        == "%20%09%0A%00%7F%C2%A0%E2%80%83%C2%85")
  }

  /// Every lock can be recovered from its etcd key, and no two share one.
  @Test func everyKeyRoundTripsThroughItsEtcdName() {
    var random = SeededRandom(seed: 7)
    let letters = ["a", "/", "%", "2", "F", " ", "\n", "é", "e\u{301}", "\u{301}", "鍵", "\u{0}"]
    // Compare bytes, as etcd does. `é` has two encodings.
    var names: [[UInt8]: NamespacedKey] = [:]
    for _ in 0..<Soak.size(500, soaking: 5000) {
      let text = (0..<Int.random(in: 1...6, using: &random))
        .map { _ in letters.randomElement(using: &random) ?? "" }.joined()
      let key = NamespacedKey(namespace: "team-1", key: text)
      let token = EtcdLockKeys(prefix: "p/", key: key).contenders + "2a"
      let name = Array(token.utf8)
      #expect(EtcdLockKeys.lockKey(of: name, prefix: "p/") == key)
      #expect(names.updateValue(key, forKey: name).map { $0 == key } ?? true)
      #expect(!token.contains { $0.isWhitespace })
    }
  }

  @Test(arguments: [
    "team/key", "team/key/", "team/key/0a", "team/key/A", "team/key/xyz", "team/a/b/1", "/key/1",
    "_line/team/key", "_line/team/1", "Team/key/1", "team//1", "team/%2f/1", "team/%zz/1",
    "team/key/11111111111111111", "registry/pods/default/a",
  ])
  func otherEtcdKeysAreNotLocks(name: String) {
    #expect(EtcdLockKeys.lockKey(of: Array(name.utf8), prefix: "") == nil)
  }

  @Test func storedKeysMatchTheDocumentedLayout() async throws {
    try await withEtcdStore(1) { servers, _ in
      try await withEtcdStore(on: servers, prefix: "hooks/") { store in
        let key = NamespacedKey(namespace: "team", key: "a/b")
        let grant = try await store.take(key, as: .pod("pod"))
        #expect(grant.token.text.hasPrefix("hooks/team/a%2Fb/"))
        _ = try await store.renew(key, grant.token, as: .pod("pod", uid: "u1"))
        let lines = try await servers[0].etcdctl("get", "--prefix", "")
        try #require(lines.count == 4)
        #expect(lines[...2] == ["hooks/_line/team/a%2Fb", grant.token.publicID, grant.token.text])
        #expect(lines[3].hasSuffix(" " + Holder.pod("pod", uid: "u1").text))
        // Another prefix is another store.
        try await withEtcdStore(on: servers) { other in
          let isFree = try await other.isFree(key)
          #expect(isFree)
          #expect(try await other.keys(deadline: later).isEmpty)
        }
      }
    }
  }

  @Test func theCheckReportsAFullCluster() async throws {
    try await withEtcdStore(1, settings: .smallQuota) { servers, store in
      #expect(await store.findings(deadline: later).isEmpty)
      let key = NamespacedKey(namespace: "team", key: "full")
      try await servers[0].fillUp()
      #expect(await !store.findings(deadline: later).isEmpty)
      let error = try await storeError {
        try await store.acquire(key, as: .pod("a"), ttl: .seconds(60), deadline: later)
      }
      #expect(error.kind == .noQuorum)
      #expect("\(error)".contains("space exceeded"))
    }
  }
}
