import Coordination
import Core
import EtcdClient
import LocalServers
import PodContract
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct EtcdSemaphoreFaultTests {
  private let key = NamespacedKey(namespace: "team", key: "kept")

  /// The stores prefer the member that fails.
  @Test(arguments: EtcdFault.allCases)
  func permitsSurviveTheFailureOfOneMember(fault: EtcdFault) async throws {
    try await withEtcdServers(count: 3) { servers in
      let victim = try await fault.victim(among: servers)
      func configure(_ configuration: inout EtcdConfiguration) {
        configuration.preferredMember = victim
        configuration.attemptTimeout = .milliseconds(500)
      }
      try await withEtcdSemaphores(on: servers, stores: 3, configure: configure) { stores in
        let length = 8
        let bound = try await stores[2].permit(key, of: length, as: .pod("a", uid: "u1"))
        let claim = try await stores[2].permit(key, of: length)
        // Permits are taken and released while the member fails.
        try await withThrowingTaskGroup(of: Void.self) { group in
          for client in 0..<Soak.size(4, soaking: 6) {
            group.addTask { try await takeAndRelease(client, stores[client % 2], of: length) }
          }
          group.addTask { try await fault.begin(at: servers[victim]) }
          try await group.waitForAll()
        }
        // Permits that could not be released expire.
        try await reconcile(length, stores[2], keeping: [bound: "u1", claim: "u2"])
        try await fault.end(at: servers[victim])
        // Requests that the member received before it stalled must not take effect now.
        try await reconcile(length, stores[2], keeping: [bound: "u1", claim: "u2"])
        #expect(Set(try await stores[0].permits(key).map(\.token)) == [bound, claim])
      }
    }
  }

  private func takeAndRelease(
    _ client: Int, _ store: EtcdSemaphoreStore, of length: Int
  ) async throws {
    for round in 0..<Soak.size(4, soaking: 12) {
      let uid = "u\(client)-\(round)"
      let holder = Holder.pod("p", uid: round % 2 == 0 ? uid : nil)
      let popped = try? await store.pop(
        key, length: length, ahead: nil, as: holder, lifetime: .seconds(600),
        deadline: time.now + .seconds(2))
      guard let token = popped ?? nil else { continue }
      _ = try await store.heartbeat(key, token, as: .pod("p", uid: uid))
      if round % 3 == 0 {
        store.releaseInBackground(key, token: token, podUID: uid)
      } else {
        _ = try await store.release(key, token, uid)
      }
      let counts = try await store.counts(key)
      #expect(counts.free + counts.inFlight <= length)
    }
  }

  /// Expires all other permits, and waits until exactly their number is free again.
  private func reconcile(
    _ length: Int, _ store: EtcdSemaphoreStore, keeping kept: [Token: String]
  ) async throws {
    let key = key
    try await waitUntil("all others are free") {
      for (token, uid) in kept {
        let heartbeatResult = try await store.heartbeat(key, token, as: .pod("p", uid: uid))
        #expect(heartbeatResult == .alive)
      }
      try await store.expirePermits(of: key) { name, _ in
        !kept.keys.contains { name.hasSuffix($0.text) }
      }
      let numbers = try await store.reconcile(key, length).numbers
      return numbers == [length, length - kept.count, kept.count]
    }
  }

  @Test func withoutAMajorityNothingIsTakenAndTheMembersAreNamed() async throws {
    try await withEtcdSemaphores(3, configure: { $0.attemptTimeout = .milliseconds(500) }) {
      servers, stores in
      let store = stores[0]
      let token = try await store.permit(key, of: 3, as: .pod("a", uid: "u1"))
      try await servers[0].kill()
      try await servers[1].pause()
      // A stall can use the deadline up before every member has been tried.
      try await waitUntil("the error names all members") {
        let error = try await storeError {
          try await store.pop(
            key, length: 3, ahead: nil, as: .pod("b"), lifetime: .seconds(60),
            deadline: time.now + .seconds(2))
        }
        #expect(error.kind == .noQuorum)
        #expect(error.quorum == 2 && error.memberCount == 3)
        return error.failures.count == 3
      }
      let shortDeadline = { time.now + .milliseconds(600) }
      _ = try await storeError {
        try await store.reconcile(key, length: 3, deadline: shortDeadline())
      }
      _ = try await storeError {
        try await store.heartbeat(
          key, token: token, as: .pod("a", uid: "u1"), deadline: shortDeadline())
      }
      _ = try await storeError { try await store.check(deadline: shortDeadline()) }
      try servers[1].resume()
      try await servers[0].restart()
      #expect(try await store.heartbeat(key, token, as: .pod("a", uid: "u1")) == .alive)
      #expect(try await store.reconcile(key, 3).numbers == [3, 2, 1])
    }
  }

  /// An attempt whose response was lost may have taken a permit.
  @Test(arguments: [nil, "u1"])
  func anAbandonedAttemptIsVoided(podUID: String?) async throws {
    try await withEtcdSemaphores(1) { servers, stores in
      let store = stores[0]
      let key = key
      _ = try await store.reconcile(key, 20)
      // Grant the shared lease first, so that the attempts reach their transaction.
      #expect(try await store.release(key, try #require(try await store.pop(key, 20))))
      let turns = Soak.size(4, soaking: 10)
      for turn in 0..<turns {
        let tasks = (0..<2).map { _ in
          Task {
            try await store.pop(
              key, length: 20, ahead: nil, as: .pod("b", uid: podUID), lifetime: .seconds(60),
              deadline: time.now + .milliseconds(300))
          }
        }
        for _ in 0..<(turn * 200 / turns) { await Task.yield() }
        try await servers[0].pause()
        if turn % 2 == 0 { for task in tasks { task.cancel() } }
        for task in tasks {
          if let token = try? await task.value {
            store.releaseInBackground(key, token: token, podUID: podUID)
          }
        }
        try servers[0].resume()
      }
      try await waitUntil("all are free") {
        try await store.counts(key).numbers == [20, 20, 0]
      }
      #expect(try await store.reconcile(key, 20).reclaimed == 0)
    }
  }

  /// A timeout leaves a partly filled queue that is consistent with its record.
  @Test func aTimeoutWhileFillingLeavesConsistentCounts() async throws {
    try await withEtcdSemaphores(1) { _, stores in
      let store = stores[0]
      let length = Soak.size(3000, soaking: 20_000)
      var turns = 0
      while true {
        do {
          _ = try await store.reconcile(
            key, length: length, deadline: time.now + .milliseconds(100 * (turns + 1)))
          break
        } catch {
          turns += 1
          let counts = try await store.counts(key)
          #expect(counts.free <= length)
        }
      }
      #expect(try await store.reconcile(key, length).numbers == [length, length, 0])
      #expect(try await store.counts(key).reclaimed == 0)
    }
  }
}
