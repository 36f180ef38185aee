import Coordination
import Core
import LocalServers
import LockHistories
import TestSupport
import Testing

/// The history checker reports deliberately broken stores, and accepts the correct one.
@Suite struct FlawedStoreTests {

  @Test(arguments: FlawedStore.Flaw.allCases)
  func aFlawedStoreIsReported(flaw: FlawedStore.Flaw) async throws {
    try await withWorkers(flaw) { register in
      try await waitUntil("two holders at once are reported") {
        let kinds = Set(register.history.violations.map(\.kind))
        // Independent servers keep separate counters. Once one is ahead, every holder on the other
        // starts with a token that is too small, so none is overtaken while it holds the lock.
        return kinds.isSuperset(of: [.twoRan, flaw == .noQuorumCheck ? .tokenDidNotGrow : .twoHeld])
      }
    }
  }

  @Test func aCorrectStoreIsNotReported() async throws {
    try await withWorkers(nil) { register in
      try await waitUntil("many have held the lock, and some wrote too late") {
        register.history.runs.count >= Soak.size(10, soaking: 30) && register.refused > 0
      }
      #expect(register.history.violations.isEmpty)
    }
  }

  /// Runs `body` while four workers take the lock from each other.
  private func withWorkers(
    _ flaw: FlawedStore.Flaw?, _ body: (FencedRegister) async throws -> Void
  ) async throws {
    let register = FencedRegister()
    try await withRedisServers(count: 3) { servers in
      let known = flaw == .noQuorumCheck ? [[servers[0]], [servers[1]]] : [servers, servers]
      try await withStores(on: known[0]) { one in
        try await withStores(on: known[1]) { other in
          try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            for number in 0..<4 {
              let store = number.isMultiple(of: 2) ? one.store : other.store
              let worker = Worker(
                name: "pod-\(number)", store: FlawedStore(store: store, flaw: flaw),
                register: register)
              group.addTask {
                var random = SeededRandom(seed: UInt64(number))
                while !Task.isCancelled { try? await worker.runRound(using: &random) }
              }
            }
            try await body(register)
          }
        }
      }
    }
  }

  /// Acquires the lock, writes and releases it, sometimes after sleeping past the grant.
  struct Worker: Sendable {
    let name: String
    let store: FlawedStore
    let register: FencedRegister

    func runRound(using random: inout SeededRandom) async throws {
      try await Task.sleep(for: .milliseconds(Int.random(in: 1...40, using: &random)))
      let holder = Holder.pod(name, uid: name)
      guard var grant = try await store.acquire(as: holder) else { return }
      let start = time.now
      // A holder that was stalled for the whole grant does not start.
      guard start < grant.validUntil else { return }
      var end: Duration?
      // The holder stops when its grant ends.
      defer {
        let end = max(start, end ?? min(time.now, grant.validUntil))
        register.record { $0.runs.append(.init(name, from: start, until: end)) }
      }
      for _ in 0..<Int.random(in: 1...5, using: &random) {
        work(grant)
        let isLate = Int.random(in: 0..<4, using: &random) == 0
        try await Task.sleep(
          for: isLate ? store.ttl * 1.5 : .milliseconds(Int.random(in: 5...60, using: &random)))
        work(grant)
        guard let next = try await store.extend(grant, as: holder) else { break }
        grant = next
      }
      end = min(time.now, grant.validUntil)
      try await store.release(grant, as: holder)
    }

    private func work(_ grant: LockGrant) {
      let now = time.now
      if now < grant.validUntil {
        register.record {
          $0.reports.append(
            .init(name, token: grant.fencingToken, requestedAt: now, respondedAt: now))
        }
      }
      // Do not check the clock again. The fenced register has to reject late writes.
      register.write(grant.fencingToken, by: name)
    }
  }
}
