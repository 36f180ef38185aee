import Coordination
import Core
import CoreMetrics
import Logging
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite("Reaper: claims without a Pod", .timeLimit(.minutes(2)))
struct OrphanedClaimCollectorTests {
  private let time = ManualTime()
  private let store: ScriptedStore

  init() { store = ScriptedStore(time: time) }

  private struct NoResponse: Error {}

  /// Admits a Pod and advances the clock by a minute.
  ///
  /// - Parameters:
  ///   - responses: Whether the Pod exists, for each API request; `nil` makes the request fail.
  ///   - body: Receives the claim and the number of API requests so far.
  private func admit(
    _ responses: Bool?..., then body: (Token, Observed<Int>) async throws -> Void
  ) async throws {
    let requests = Observed(0)
    let claims = LockClaimProvider(
      store: store, claimTTL: .seconds(120), time: time)
    let pods = OrphanedClaimCollector(
      claims, claimTTL: .seconds(120),
      findPods: { _, ids, _ in
        let number = requests.update { count in
          count += 1
          return count
        }
        guard let response = responses[min(number, responses.count) - 1] else { throw NoResponse() }
        return response ? Set(ids) : []
      }, metrics: ReaperMetrics(), time: time,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    let hook = PodAdmission(
      identity: .exactlyOne(variant: nil), template: AdmissionFixture.template,
      claims: claims, claimCollector: pods, time: time)
    let verdict = await hook.review(
      try Reviews.request(Reviews.creation(of: Pods.pod())), deadline: time.now + .seconds(9))
    let token = try #require(verdict.claim)
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await pods.run() }
      defer { group.cancelAll() }
      await time.settle()
      #expect(time.nextAlarm == time.now + .seconds(60))
      try await body(token, requests)
    }
  }

  @Test("A claim whose Pod was never created is released after a minute")
  func refused() async throws {
    try await admit(false) { _, _ in
      time.advance(by: .seconds(59))
      let owner = try await store.owner(Example.key)
      #expect(owner != nil)
      time.advance(by: .seconds(1))
      await store.script.called(.releaseInBackground, times: 1)
    }
    #expect(try await store.owner(Example.key) == nil)
  }

  @Test("A claim with a Pod is kept for its sidecar")
  func starting() async throws {
    try await admit(true) { _, requests in
      time.advance(by: .seconds(60))
      _ = try await requests.first { $0 == 1 ? true : nil }
      let owner = try await store.owner(Example.key)
      #expect(owner != nil)
    }
  }

  @Test("A claim that was taken over causes no API request")
  func takenOver() async throws {
    try await admit(false) { token, requests in
      _ = try await store.memory.extend(
        Example.key, .init(token: token),
        as: Holder(pod: "app-0", podUID: "uid", since: 0),
        ttl: .seconds(3600), deadline: time.now + .seconds(1))
      time.advance(by: .seconds(60))
      await store.script.called(.inspect, times: 1)
      #expect(requests.current == 0)
      let owner = try await store.owner(Example.key)
      #expect(owner != nil)
    }
  }

  @Test("If the API request fails, the claim is kept and checked again")
  func unavailable() async throws {
    try await admit(nil, false) { _, requests in
      time.advance(by: .seconds(60))
      _ = try await requests.first { $0 == 1 ? true : nil }
      await time.settle()
      let owner = try await store.owner(Example.key)
      #expect(owner != nil)
      time.advance(by: .seconds(5))
      await store.script.called(.releaseInBackground, times: 1)
      #expect(requests.current == 2)
    }
  }
}
