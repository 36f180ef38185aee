import Coordination
import JSON
import NIOHTTP1
import PodContract
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct SidecarRoutesTests {
  private func fetch(_ fixture: LockSidecarFixture, _ uri: String) async -> (
    status: Int, body: String
  ) {
    let routes = fixture.sidecar.routes(registry: PrometheusRegistry())
    let response = await routes.respond(to: MonitorRequest(uri: uri))
    return (Int(response.status.code), String(decoding: response.body, as: UTF8.self))
  }

  private func lock(_ fixture: LockSidecarFixture) async throws -> JSONValue {
    let (status, body) = await fetch(fixture, "/lock")
    #expect(status == 200)
    return try JSONValue(parsing: body)
  }

  private static let nothing: JSONValue = [
    "key": "demo/k", "held": false, "fencingToken": .null, "expiresAt": .null,
  ]

  @Test func nothingIsReadyBeforeTheLockIsAcquired() async throws {
    let fixture = LockSidecarFixture()
    let id = fixture.configuration.token.publicID
    #expect(await fetch(fixture, "/startupz/\(id)") == (503, "waiting for the lock\n"))
    #expect(await fetch(fixture, "/held/\(id)") == (503, "the lock is not held\n"))
    #expect(try await lock(fixture) == Self.nothing)
  }

  @Test func theGateOpensAndTheApplicationReadsItsFencingToken() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(await fetch(fixture, "/startupz/\(id)") == (200, "open\n"))
      #expect(await fetch(fixture, "/held/\(id)") == (200, "held\n"))
      fixture.time.advance(by: .milliseconds(1500))
      #expect(
        try await lock(fixture)
          == [
            "key": "demo/k", "held": true, "fencingToken": 1,
            "expiresAt": "2026-11-21T09:01:00.000Z",
          ])
      await group.triggerGracefulShutdown()
    }
    #expect(await fetch(fixture, "/startupz/\(id)").status == 503)
    #expect(try await lock(fixture) == Self.nothing)
  }

  /// The kubelet probes by address, so another Pod's sidecar must not respond for this one.
  @Test func anotherLocksPathsAreNotFound() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.run { group async throws in
      await fixture.time.settle()
      let other = Token("another").publicID
      for path in [
        "/startupz/\(other)", "/held/\(other)", "/startupz", "/held", "/startupz/", "/held/",
        "/startupz/\(id)/", "/", "/startupz/\(fixture.configuration.token.text)",
      ] {
        #expect(await fetch(fixture, path).status == 404, "\(path)")
      }
      await group.triggerGracefulShutdown()
    }
  }

  @Test func expiredGrantIsNotHeld() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.store.fail(.extend)
      fixture.time.advance(by: .seconds(55))
      // Whether the sidecar has noticed or not.
      #expect(await fetch(fixture, "/held/\(id)").status == 503)
      #expect(await fetch(fixture, "/startupz/\(id)").status == 503)
      #expect(try await lock(fixture) == Self.nothing)
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
  }

  /// The paths are in the Pod spec, so they must not change with the token.
  @Test func thePathsStayWhenTheTokenChanges() async throws {
    let fixture = LockSidecarFixture()
    try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(try await fixture.owner()?.record.token != fixture.configuration.token)
      let id = fixture.configuration.token.publicID
      #expect(await fetch(fixture, "/startupz/\(id)").status == 200)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func responsesDoNotContainTheToken() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let (id, token) = (fixture.configuration.token.publicID, fixture.configuration.token.text)
    try await fixture.run { group async throws in
      await fixture.time.settle()
      for path in ["/lock", "/metrics", "/startupz/\(id)", "/held/\(id)"] {
        let response = await fetch(fixture, path)
        #expect(response.status == 200 && !response.body.contains(token))
      }
      await group.triggerGracefulShutdown()
    }
  }

  @Test func aHeldBackStartupProbeSucceedsAsSoonAsTheGateOpens() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3))
    fixture.store.fail(.inspect)
    try await fixture.run { group async throws in
      async let status = heldBackProbe(fixture)
      await fixture.time.settle(2)
      fixture.store.recover()
      fixture.time.advance(by: .seconds(1))
      #expect(await status == 200)
      await group.triggerGracefulShutdown()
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
    try await fixture.run { group async throws in
      await fixture.time.settle(2)
      await group.triggerGracefulShutdown()
    }
    #expect(await status == 503)
  }

  private func heldBackProbe(_ fixture: LockSidecarFixture) async -> Int {
    await fetch(fixture, "/startupz/\(fixture.configuration.token.publicID)?wait").status
  }
}
