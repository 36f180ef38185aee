import Coordination
import JSON
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct SidecarRoutesTests {
  @Test func nothingIsReadyBeforeTheLockIsAcquired() async throws {
    let fixture = LockSidecarFixture()
    let id = fixture.configuration.token.publicID
    #expect(await fixture.fetch("/startupz/\(id)") == (503, "waiting for the lock\n"))
    #expect(await fixture.fetch("/held/\(id)") == (503, "the lock is not held\n"))
    #expect(try await fixture.lockDocument() == notHeldDocument)
  }

  @Test func theGateOpensAndTheApplicationReadsItsFencingToken() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(await fixture.fetch("/startupz/\(id)") == (200, "open\n"))
      #expect(await fixture.fetch("/held/\(id)") == (200, "held\n"))
      fixture.time.advance(by: .milliseconds(1500))
      #expect(
        try await fixture.lockDocument()
          == [
            "key": "demo/k", "held": true, "fencingToken": 1,
            "expiresAt": "2026-11-21T09:01:00.000Z",
          ])
    }
    #expect(await fixture.fetch("/startupz/\(id)").status == 503)
    #expect(try await fixture.lockDocument() == notHeldDocument)
  }

  /// The kubelet probes by address, so another Pod's sidecar must not respond for this one.
  @Test func anotherLocksPathsAreNotFound() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      let other = Token("another").publicID
      for path in [
        "/startupz/\(other)", "/held/\(other)", "/startupz", "/held", "/startupz/", "/held/",
        "/startupz/\(id)/", "/", "/startupz/\(fixture.configuration.token.text)",
      ] {
        #expect(await fixture.fetch(path).status == 404, "\(path)")
      }
    }
  }

  @Test func expiredGrantIsNotHeld() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.store.fail(.extend)
      fixture.time.advance(by: .seconds(55))
      // Whether the sidecar has noticed or not.
      #expect(await fixture.fetch("/held/\(id)").status == 503)
      #expect(await fixture.fetch("/startupz/\(id)").status == 503)
      #expect(try await fixture.lockDocument() == notHeldDocument)
      await fixture.time.settle()
    }
  }

  @Test func aHeldBackStartupProbeSucceedsAsSoonAsTheGateOpens() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3))
    fixture.store.fail(.inspect)
    try await fixture.whileRunning { () async throws in
      async let status = heldBackProbe(fixture)
      await fixture.time.settle(2)
      fixture.store.recover()
      fixture.time.advance(by: .seconds(1))
      #expect(await status == 200)
    }
  }

  @Test func aHeldBackStartupProbeFailsAfterItsTimeLimit() async {
    let fixture = LockSidecarFixture()
    async let status = heldBackProbe(fixture)
    await fixture.time.settle()
    fixture.time.advance(by: SidecarRuntime.gateWait)
    #expect(await status == 503)
  }

  @Test func aHeldBackStartupProbeDoesNotDelayTheShutdown() async throws {
    let fixture = LockSidecarFixture()
    try await fixture.occupy()
    async let status = heldBackProbe(fixture)
    try await fixture.whileRunning { await fixture.time.settle(2) }
    #expect(await status == 503)
  }

  private func heldBackProbe(_ fixture: LockSidecarFixture) async -> Int {
    await fixture.fetch("/startupz/\(fixture.configuration.token.publicID)?wait").status
  }
}
