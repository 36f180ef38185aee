import Core
import Kubernetes
import LocalServers
import TestSupport
import Testing

@testable import Coordination
@testable import StoreAPI

@Suite struct CredentialCacheTests {
  private static let tooEarly = KubernetesError(
    .forbidden, "a sidecar may only move renewTime forward, and mark its own release")

  private let time = ManualTime(unixSeconds: 1000)

  /// From a webhook whose clock is an hour ahead.
  private var credentials: SidecarCredentials {
    var credentials = SidecarCredentials()
    credentials.token = "issued"
    credentials.lease = HolderLease(namespace: "hook", name: "lock-1")
    credentials.time = time.unixMilliseconds + 3_600_000
    return credentials
  }

  @Test func aRestartedSidecarCanRenewOnTheWebhooksClock() async throws {
    try await withLocalProcesses { processes in
      let path = try processes.newDirectory("state") + "/credentials"
      #expect(CredentialCache(path: path, time: time).nextRenewal() == nil)
      CredentialCache(path: path, time: time).update(with: credentials)
      time.advance(by: .seconds(8))
      let renewal = try #require(CredentialCache(path: path, time: time).nextRenewal())
      #expect(renewal.token == "issued" && renewal.lease == credentials.lease)
      #expect(renewal.time == credentials.time)
    }
  }

  @Test(arguments: [(0, 1), (500, 2), (4000, 3), (3_600_000, 6)])
  func aRequestOvertakesAReplicaWhoseClockIsAhead(milliseconds: Int, requests: Int) async throws {
    let cache = CredentialCache(path: nil, time: time)
    cache.update(with: credentials)
    let stored = try #require(credentials.time) + milliseconds
    var count = 0
    try await cache.sendDirectly { request in
      count += 1
      guard request.time > stored else { throw Self.tooEarly }
    }
    #expect(count == requests)
  }

  @Test(arguments: [(tooEarly, 7), (KubernetesError(.forbidden, "only a holder may"), 1)])
  func aRefusalEndsTheRequests(refusal: KubernetesError, requests: Int) async throws {
    let cache = CredentialCache(path: nil, time: time)
    cache.update(with: credentials)
    var count = 0
    await #expect(throws: KubernetesError.self) {
      try await cache.sendDirectly { _ in
        count += 1
        throw refusal
      }
    }
    #expect(count == requests)
  }

  @Test func renewalTimesIncreaseWhileTheClockIsSetBack() throws {
    let cache = CredentialCache(path: nil, time: time)
    var last = try #require(credentials.time)
    cache.update(with: credentials)
    for seconds in [0, -60, 0, 120] {
      time.advance(by: .seconds(seconds))
      let next = try #require(cache.nextRenewal()).time
      #expect(next > last)
      last = next
    }
  }
}
