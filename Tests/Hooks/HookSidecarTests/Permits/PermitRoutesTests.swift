import Coordination
import JSON
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct PermitRoutesTests {
  @Test func beforeThereIsAPermitNothingIsReady() async throws {
    let fixture = PermitSidecarFixture()
    let id = fixture.configuration.token.publicID
    #expect(await fixture.fetch("/startupz/\(id)") == (503, "waiting for a permit\n"))
    #expect(await fixture.fetch("/held/\(id)") == (503, "the permit is not held\n"))
    #expect(try await fixture.lockDocument() == notHeldDocument)
  }

  @Test func gateOpensAndTheApplicationReadsTheExpiry() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(await fixture.fetch("/startupz/\(id)") == (200, "open\n"))
      #expect(await fixture.fetch("/held/\(id)") == (200, "held\n"))
      fixture.time.advance(by: .milliseconds(1500))
      // The permit cannot be reclaimed for 120 s after the last heartbeat.
      #expect(
        try await fixture.lockDocument()
          == [
            "key": "demo/k", "held": true, "fencingToken": .null,
            "expiresAt": "2026-11-21T09:02:00.000Z",
          ])
    }
    #expect(await fixture.fetch("/startupz/\(id)").status == 503)
    #expect(await fixture.fetch("/held/\(id)").status == 503)
    #expect(try await fixture.lockDocument() == notHeldDocument)
  }

  /// The permit stays held, and the response shows an expiry in the past.
  @Test func permitIsHeldPastItsReportedExpiry() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.queue.fail(.heartbeat)
      fixture.time.advance(by: .seconds(130))
      await fixture.time.settle()
      #expect(await fixture.fetch("/held/\(id)").status == 200)
      let document = try await fixture.lockDocument()
      #expect(document["held"] == true)
      #expect(document["expiresAt"] == "2026-11-21T09:02:00.000Z")
    }
  }

  /// After a restart of the sidecar beside a running application.
  @Test func noExpiryIsReportedBeforeConfirmation() async throws {
    let before = try await PermitSidecarFixture.claimed()
    await before.crash()
    let fixture = PermitSidecarFixture(token: before.configuration.token, beside: before)
    fixture.queue.fail(.permit)
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(await fixture.fetch("/held/\(id)").status == 200)
      #expect(
        try await fixture.lockDocument()
          == ["key": "demo/k", "held": true, "fencingToken": .null, "expiresAt": .null])
    }
  }

  /// The paths are in the Pod spec, so they must not change with the permit.
  @Test func thePathsStayWhenThePermitChanges() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      try await fixture.expirePermit(isTaken: false)
      await fixture.time.step()
      #expect(try await fixture.own().first?.token != fixture.configuration.token)
      #expect(await fixture.fetch("/startupz/\(id)").status == 200)
      #expect(await fixture.fetch("/held/\(id)").status == 200)
    }
  }

  @Test func aPermitThatIsLostIsNotHeld() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    let id = fixture.configuration.token.publicID
    try await fixture.whileRunning { () async throws in
      try await fixture.expirePermit(length: 1, isTaken: true)
      await fixture.time.step()
      let reason = "waiting for a permit of demo/k: 1 of 1 in use\n"
      #expect(await fixture.fetch("/held/\(id)") == (503, reason))
      #expect(await fixture.fetch("/startupz/\(id)").status == 503)
      #expect(try await fixture.lockDocument() == notHeldDocument)
    }
  }

  @Test func responsesContainNoToken() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    let (id, token) = (fixture.configuration.token.publicID, fixture.configuration.token.text)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      for path in ["/lock", "/metrics", "/startupz/\(id)", "/held/\(id)"] {
        let response = await fixture.fetch(path)
        #expect(response.status == 200 && !response.body.contains(token))
      }
    }
  }

  @Test func metricsCoverTheWholeLifecycle() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    func expect(_ values: [String: Int]) async {
      let body = await fixture.fetch("/metrics").body
      for (name, value) in values {
        #expect(body.contains("\npermit_\(name) \(value)\n"), "\(name)")
      }
    }
    let nothing = [
      "held": 0, "acquired_total": 0, "renewed_total": 0, "renewal_failures_total": 0,
      "lost_total": 0, "released_total": 0, "sidecar_crashes_total": 0,
    ]
    try await fixture.whileRunning { () async throws in
      await fixture.time.step(3)
      await expect(["held": 1, "acquired_total": 1, "renewed_total": 3])
      try await fixture.expirePermit(isTaken: false)
      await fixture.time.step()
      await expect(
        nothing.merging([
          "held": 1, "acquired_total": 2, "renewed_total": 3, "renewal_failures_total": 1,
          "lost_total": 1,
        ]) { $1 })
    }
    await expect(["held": 0, "acquired_total": 2, "lost_total": 1, "released_total": 1])
  }
}
