import JSON
import Kubernetes
import NIOHTTP1
import PodContract
import TestSupport
import Testing

@testable import Coordination

extension LeaseTests {
  /// The Lease objects: their content, deletion and limits, and the rights to use them.
  @Suite struct LeaseLayoutTests {
    @Test func aLeaseShowsItsHolderAndHasAFinalizerOnlyWhileItIsHeld() async throws {
      try await LeaseCluster.with { cluster in
        let locks = try await cluster.addReplica().locks
        let token = try await locks.take(key, as: holder).token
        let held = try await cluster.server.send(
          .PATCH, cluster.path(ofLock: key), ["metadata": ["labels": ["other": "kept"]]])
        #expect(held["spec"]?["holderIdentity"] == "team/a")
        #expect(held["spec"]?["leaseDurationSeconds"] == 300)
        #expect(held["metadata"]?["finalizers"] == ["hippocampus.kaidotio.github.io/held"])
        // Another prefix has another Lease.
        #expect(try await cluster.addReplica { $0.keyPrefix = "other" }.contend().grant != nil)
        #expect(try await locks.release(key, token: token, podUID: "u1", deadline: later))
        let free = try await cluster.server.send(.GET, cluster.path(ofLock: key))
        #expect(free["spec"]?["holderIdentity"] == nil && free["metadata"]?["finalizers"] == nil)
        #expect(free["metadata"]?["labels"]?["other"] == "kept")
      }
    }

    @Test(arguments: [true, false])
    func aDeletedLeaseIsHonouredUntilItIsReleasedOrExpires(isReleased: Bool) async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let grant = try await one.locks.take(key, as: holder)
        try await cluster.server.send(.DELETE, cluster.path(ofLock: key))
        #expect(try await other.contend().owner?.record.token == grant.token)
        #expect(try await one.locks.renew(key, grant.token, as: holder).grant != nil)
        if isReleased {
          #expect(
            try await one.locks.release(key, token: grant.token, podUID: "u1", deadline: later))
        } else {
          try await other.observe(key, for: ttl)
        }
        try await waitUntil("the Lease is gone") { try await cluster.leases().isEmpty }
        #expect(try #require(try await other.contend().grant).fencingToken > grant.fencingToken)
      }
    }

    @Test func aDeletedFreeLeaseIsRecreatedWithAGreaterFencingToken() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        replica.proxy.holdEvents()
        var last: UInt64 = 0
        for _ in 0..<3 {
          let grant = try await replica.locks.take(key)
          #expect(grant.fencingToken > last)
          last = grant.fencingToken
          _ = try await replica.locks.release(key, token: grant.token, podUID: nil, deadline: later)
          try await cluster.server.send(.DELETE, cluster.path(ofLock: key))
        }
      }
    }

    /// It would vanish under its holder as soon as the other finalizer is removed.
    @Test func aDeletedLeaseThatOnlyAnotherFinalizerKeepsIsNotGranted() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let path = cluster.path(ofLock: key)
        let token = try await replica.locks.take(key).token
        _ = try await replica.locks.release(key, token: token, podUID: nil, deadline: later)
        try await cluster.server.send(.PATCH, path, ["metadata": ["finalizers": ["a.test/b"]]])
        try await cluster.server.send(.DELETE, path)
        let error = try await storeError { try await replica.contend() }
        #expect(
          error.description.contains("being deleted") && error.description.contains("a.test/b"))
        try await cluster.server.send(.PATCH, path, ["metadata": ["finalizers": []]])
        try await waitUntil("the lock is granted") { (try? await replica.contend().grant) != nil }
      }
    }

    @Test func aCorruptStateFailsOnlyItsKey() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let other = NamespacedKey(namespace: "team", key: "other")
        _ = try await (replica.locks.take(key), replica.locks.take(other))
        try await cluster.editState(ofLock: key) { String($0.dropLast()) }
        let error = try await storeError { try await replica.contend() }
        #expect(error.description.contains("cannot be read: stop the Pods that use this key"))
        #expect(try await replica.locks.keys(deadline: later) == [other])
        try await replica.locks.check(deadline: later)
      }
    }

    @Test func onlyUnusedLeasesAreDeleted() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica { $0.idleTimeout = ttl * 20 }
        let locks = replica.locks
        let permits = replica.permits
        func named(_ name: String) -> NamespacedKey { NamespacedKey(namespace: "team", key: name) }
        _ = try await locks.take(named("held"), ttl: ttl * 1000)
        _ = try await locks.take(named("expired"))
        _ = try await permits.permit(named("stale"), of: 1)
        // The first round drops the holders, and the second deletes the Leases.
        for _ in 0..<2 {
          _ = try await (locks.keys(deadline: later), permits.keys(deadline: later))
          replica.clock.advance(by: ttl * 20)
          try await locks.storage.cleanUp()
          try await permits.storage.cleanUp()
        }
        let kept = try await cluster.leases().compactMap {
          $0["metadata"]?["annotations"]?[LeaseLayout<LockState>.keyAnnotation]?.string
        }
        // A late heartbeat also starts the store's periodic probe, which has a Lease of its own.
        #expect(kept.filter { $0 != "_check/writes" }.sorted() == ["team/held"])
      }
    }

    @Test func theLargestSemaphoreFitsInALease() async throws {
      try await LeaseCluster.with { cluster in
        let store = try await cluster.addReplica { $0.waiterLifetime = .seconds(3600) }.permits
        let most = LeaseStoreConfiguration.maximumPermits
        let queued = LeaseStoreConfiguration.maximumWaiters
        let name = String(repeating: "n", count: 63)
        let pod = Holder(
          pod: name, podUID: Token.uuid().text, node: name, owner: "ReplicaSet/\(name)",
          since: 1_700_000_000)
        #expect(try await store.reconcile(key, most + 1).numbers == [most, most, 0])
        // One write, because each of 300 would encode the whole state.
        let positions = try await store.storage.update(key, deadline: later) { state, context in
          for _ in 0...most {
            _ = state.acquire(
              with: .uuid(), length: most + 1, ahead: 0, as: pod, lifetime: ttl, context)
          }
          return (0..<queued + 2).map {
            state.waitQueue.join(Waiter(id: "w\($0)"), pod, context).ahead
          }
        }
        #expect(positions.suffix(3) == [queued - 1, queued, queued])
        let counts = try await store.counts(key)
        #expect(counts.numbers == [most, 0, most] && counts.waiting == queued)
        #expect(try await store.renew(key, #require(counts.oldest).token, as: pod) == .alive)
      }
    }

    @Test(arguments: ["get", "create", "update"])
    func aMissingRightIsNamed(missing: String) async throws {
      try await LeaseCluster.with { cluster in
        let group = "rbac.authorization.k8s.io"
        let path = "/apis/\(group)/v1/namespaces/\(cluster.namespace)"
        let verbs = ["get", "list", "watch", "create", "update", "delete"].filter { $0 != missing }
        let rule: JSONValue = [
          "apiGroups": ["coordination.k8s.io"], "resources": ["leases"],
          "verbs": .array(verbs.map(JSONValue.string)),
        ]
        try await cluster.server.send(
          .POST, "\(path)/roles", ["metadata": ["name": "hook"], "rules": [rule]])
        try await cluster.server.send(
          .POST, "\(path)/rolebindings",
          [
            "metadata": ["name": "hook"], "roleRef": ["kind": "Role", "name": "hook"],
            "subjects": [["kind": "User", "name": "hook"]],
          ])
        let locks = try await cluster.addReplica(as: "hook").locks
        try await waitUntil("the Role is in effect") {
          (try? await locks.keys(deadline: later)) != nil
        }
        let error = try await storeError { try await locks.check(deadline: later) }
        #expect(error.description.contains(#"User "hook" cannot \#(missing) resource "leases""#))
      }
    }

    /// Every stored text is either rejected or gives a state on which all operations work.
    @Test(arguments: [UInt64.random(in: 0 ... .max)])
    func noStoredStateCrashesAStore(seed: UInt64) throws {
      let context = ChangeContext(now: .zero)
      let token = Token("t")
      try mutate(LockState(), seed: seed) { state in
        _ = state.ownership(now: .zero)?.timeLeft?.components
        _ = state.acquire(
          key, with: token, as: holder, ttl: ttl, waiter: nil, validUntil: ttl, context)
        _ = state.waitQueue.join(Waiter(id: "w\(state.waitQueue.ids.count)"), holder, context)
      }
      try mutate(SemaphoreState(), seed: seed) { state in
        _ = state.counts(staleAfter: ttl, now: .zero).oldest?.renewalAge.components
        _ = state.release(token, podUID: "u1", now: .zero)
        for lifetime in [Duration.zero, ttl] {
          state.reconcile(length: 3, ChangeContext(now: .seconds(1)))
          _ = state.acquire(
            with: lifetime == ttl ? token : .uuid(), length: 3, ahead: 0, as: holder,
            lifetime: lifetime, context)
        }
        _ = state.waitQueue.join(Waiter(id: "w\(state.waitQueue.ids.count)"), holder, context)
      }
    }

    /// Fills a state with `use`, damages its JSON, and calls `use` on whatever can still be
    /// decoded.
    private func mutate<State: LeaseState>(
      _ empty: State, seed: UInt64, use: (inout State) -> Void
    ) throws {
      let layout = LeaseLayout<State>(keyPrefix: "")
      let annotation = LeaseLayout<State>.stateAnnotation
      var random = SeededRandom(seed: seed)
      var full = empty
      use(&full)
      var lease = try layout.writing(full, of: key, to: KubernetesLease(name: "any"))
      #expect(try layout.state(of: lease, observer: TimestampObserver { _ in .zero }) == full)
      let text = try #require(lease.annotations[annotation])
      let places = text.ranges(of: /\d+|"[^"]*"|[^\d"]/)
      let values =
        ["", "null", "[]", "{}", "\"\"", "-1", "0", "1e400", "0.5", "\"\(Int.max)-\"", "\"-\""]
        + ["\(Int.max)", "\(Int.min)", "\(UInt32.max)", "\(UInt64.max)", "\(UInt64.max)0"]
      for _ in 0..<Soak.size(2000, soaking: 100_000) {
        let place = places[Int.random(in: places.indices, using: &random)]
        var damaged = text
        damaged.replaceSubrange(place, with: values[Int.random(in: values.indices, using: &random)])
        lease.annotations[annotation] = damaged
        guard var state = try? layout.state(of: lease, observer: TimestampObserver { _ in .zero })
        else { continue }
        _ = try (state.nextInQueue, layout.writing(state, of: key, to: lease))
        use(&state)
        _ = state.cleanUp(ChangeContext(now: ttl))
      }
    }
  }
}
