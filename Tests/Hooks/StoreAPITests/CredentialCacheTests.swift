import Core
import LocalServers
import TestSupport
import Testing

@testable import Coordination
@testable import StoreAPI

@Suite struct CredentialCacheTests {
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
