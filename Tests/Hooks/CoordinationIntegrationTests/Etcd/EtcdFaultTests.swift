import Coordination
import Core
import EtcdClient
import LocalServers
import PodContract
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct EtcdFaultTests {
  /// The store prefers the member that fails.
  @Test(arguments: EtcdFault.allCases)
  func locksSurviveTheFailureOfOneMember(fault: EtcdFault) async throws {
    try await withEtcdServers(count: 3) { servers in
      let victim = try await fault.victim(among: servers)
      func configure(_ configuration: inout EtcdConfiguration) {
        configuration.preferredMember = victim
        configuration.attemptTimeout = .milliseconds(500)
      }
      try await withEtcdStore(on: servers, configure: configure) { store in
        let kept = NamespacedKey(namespace: "team", key: "kept")
        let grant = try await store.take(kept, as: .pod("a", uid: "u1"))
        let claimed = NamespacedKey(namespace: "team", key: "claimed")
        let claim = try await store.take(claimed)
        try await fault.begin(at: servers[victim])
        let taken = try await store.acquire(
          kept, as: .pod("b", uid: "u2"), ttl: .seconds(300), deadline: later)
        #expect(taken.owner?.record.token == grant.token)
        let extended = try await store.renew(kept, grant.token, as: .pod("a", uid: "u1"))
        #expect(extended.grant?.fencingToken == grant.fencingToken)
        let bound = try await store.renew(claimed, claim.token, as: .pod("c", uid: "u3"))
        #expect(bound.grant?.fencingToken == claim.fencingToken)
        for number in 0..<Soak.size(4, soaking: 20) {
          let key = NamespacedKey(namespace: "team", key: "during-\(number)")
          let next = try await store.take(key)
          #expect(try await store.release(key, token: next.token, podUID: nil, deadline: later))
          #expect(try await store.isFree(key))
        }
        #expect(try await store.release(kept, token: grant.token, podUID: "u1", deadline: later))
        try await store.check(deadline: later)
        try await fault.end(at: servers[victim])
        #expect(try await store.isFree(kept))
        #expect(try await store.isHeld(claimed, by: claim.token))
        #expect(
          try await store.take(kept, as: .pod("d", uid: "u4")).fencingToken > grant.fencingToken)
      }
    }
  }

  /// The second could move the lock to another lease after the first has returned.
  @Test func aRenewalDoesNotStartBesideAnotherOfTheSameLock() async throws {
    try await withEtcdStore(1) { servers, store in
      let key = NamespacedKey(namespace: "team", key: "hedged")
      let claim = try await store.take(key)
      let holder = Holder.pod("a", uid: "u1")
      try await servers[0].pause()
      async let first = store.renew(key, claim.token, as: holder)
      try await waitUntil("a second renewal waits for the first") {
        let error = try await storeError {
          try await store.renew(
            key, .init(token: claim.token), as: holder, ttl: .seconds(300),
            deadline: time.now + .milliseconds(100))
        }
        return error.description.contains("an earlier renewal")
      }
      try servers[0].resume()
      let renewed = try await first
      #expect(renewed.grant?.fencingToken == claim.fencingToken)
    }
  }

  @Test func withoutAMajorityNothingIsGrantedAndTheMembersAreNamed() async throws {
    try await withEtcdStore(3, configure: { $0.attemptTimeout = .milliseconds(500) }) {
      servers, store in
      let key = NamespacedKey(namespace: "team", key: "no-majority")
      let grant = try await store.take(key, as: .pod("a", uid: "u1"))
      try await servers[0].kill()
      try await servers[1].pause()
      // A stall can use the deadline up before every member has been tried.
      try await waitUntil("the error names all members") {
        let error = try await storeError {
          try await store.acquire(
            key, as: .pod("b", uid: "u2"), ttl: .seconds(60), deadline: time.now + .seconds(2))
        }
        #expect(error.kind == .noQuorum)
        #expect(error.quorum == 2 && error.memberCount == 3)
        return error.failures.count == 3
      }
      let shortDeadline = { time.now + .milliseconds(600) }
      let claim = try await storeError {
        try await store.acquire(key, as: .pod("c"), ttl: .seconds(60), deadline: shortDeadline())
      }
      #expect(claim.kind == .noQuorum)
      _ = try await storeError {
        try await store.renew(
          key, .init(token: grant.token), as: .pod("a", uid: "u1"), ttl: .seconds(300),
          deadline: shortDeadline())
      }
      _ = try await storeError { try await store.check(deadline: shortDeadline()) }
      try servers[1].resume()
      try await servers[0].restart()
      let again = try await store.renew(key, grant.token, as: .pod("a", uid: "u1"))
      #expect(again.grant?.fencingToken == grant.fencingToken)
    }
  }

  @Test func aCancelledAttemptIsReleased() async throws {
    try await withEtcdStore(1) { servers, store in
      let key = NamespacedKey(namespace: "team", key: "cancelled")
      try await servers[0].pause()
      let task = Task {
        try await store.acquire(key, as: .pod("a"), ttl: .seconds(300), deadline: later)
      }
      task.cancel()
      let error = try await storeError { try await task.value }
      #expect(error.kind == .cancelled)
      try servers[0].resume()
      try await waitUntil("the lock is granted") {
        try await store.acquire(key, as: .pod("b"), ttl: .seconds(300), deadline: later)
          .grant != nil
      }
    }
  }

  /// There are never two holders at once while contenders come and go and members pause in turn.
  @Test func mutualExclusionHoldsWhileMembersPauseInTurn() async throws {
    try await withEtcdStore(3, configure: { $0.attemptTimeout = .milliseconds(400) }) {
      servers, store in
      let key = NamespacedKey(namespace: "team", key: "contended")
      let detector = OverlapDetector()
      try await withThrowingTaskGroup(of: Void.self) { group in
        defer { group.cancelAll() }
        for number in 0..<Soak.size(3, soaking: 6) {
          group.addTask {
            let uid = "u\(number)"
            while true {
              let acquisition = try? await store.acquire(
                key, as: .pod("p", uid: uid), ttl: .seconds(60), deadline: time.now + .seconds(2))
              guard let grant = acquisition?.grant else {
                try await Task.sleep(for: .milliseconds(100))
                continue
              }
              await detector.enter(grant.fencingToken)
              // Long enough for a second holder to be seen.
              try await Task.sleep(for: .milliseconds(50))
              await detector.leave()
              while (try? await store.release(
                key, token: grant.token, podUID: uid, deadline: time.now + .seconds(5))) == nil
              { try Task.checkCancellation() }
            }
          }
        }
        for turn in 0..<Soak.size(3, soaking: 6) {
          try await servers[turn % 3].pause()
          try await Task.sleep(for: .milliseconds(700))
          try servers[turn % 3].resume()
        }
        let entries = await detector.entries
        try await waitUntil("the lock has another owner again") {
          await detector.entries > entries + 1
        }
      }
      #expect(await detector.overlaps == 0)
      #expect(await detector.tokensIncrease)
    }
  }

  /// Tracks how many holders are in the critical section.
  private actor OverlapDetector {
    private(set) var overlaps = 0
    private(set) var entries = 0
    private(set) var tokensIncrease = true
    private var inside = 0
    private var last: UInt64 = 0

    func enter(_ fencingToken: UInt64) {
      inside += 1
      entries += 1
      if inside > 1 { overlaps += 1 }
      if fencingToken <= last { tokensIncrease = false }
      last = fencingToken
    }

    func leave() { inside -= 1 }
  }
}
