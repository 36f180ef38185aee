import Coordination
import PodContract
import Redis
import Testing

@Suite struct PrefixTests {
  static let prefixes = ["", "p:", "p*[x]?\\^", "a b ", "é/", "{tag}"]

  @Test func storesWithDifferentPrefixesAreIsolated() async throws {
    try await withCluster(1, stores: Self.prefixes.map { .prefix($0) }) { cluster in
      let key = NamespacedKey(namespace: "team", key: "a*")
      var grants: [LockGrant] = []
      for store in cluster.stores {
        grants.append(try await store.take(key))
        _ = try await store.take(NamespacedKey(namespace: "team", key: "b"))
      }
      #expect(grants.allSatisfy { $0.fencingToken == 1 })
      for (prefix, grant) in zip(Self.prefixes, grants) {
        let value = try await cluster.direct[0].command("GET", prefix + "team/a*").string
        #expect(value?.hasPrefix(grant.token.text) == true)
        #expect(try await cluster.direct[0].command("GET", prefix + "_fence/team/a*").integer == 1)
      }
      for (prefix, store) in zip(Self.prefixes, cluster.stores) {
        let keys = try await store.keys(deadline: later)
        #expect(keys.count(where: { $0.namespace == "team" }) == 2, "\(prefix)")
        // To the store without a prefix, the other keys look like locks in unusual namespaces.
        if !prefix.isEmpty { #expect(keys.count == 2, "\(prefix)") }
        #expect(!keys.contains { $0.namespace.hasPrefix("_") })
      }
      let first = cluster.stores[1]
      #expect(
        try await first.release(key, token: grants[1].token, podUID: nil, deadline: later))
      #expect(try await !first.keys(deadline: later).contains(key))
      #expect(try await cluster.stores[2].isHeld(key, by: grants[2].token))
    }
  }
}
