import Core
import JSON
import NIOHTTP1
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// What the fixtures of the lock sidecar and the permit sidecar have in common.
///
/// Both sidecars leave probes, shutdown and the retries of a release to `SidecarRuntime`. Those are
/// tested with one of them.
protocol SidecarFixture: Sendable {
  var sidecar: PodSidecar { get }
  var status: SidecarStatus { get }
  var time: ManualTime { get }
  var registry: PrometheusRegistry { get }
}

extension SidecarFixture {
  /// Runs the sidecar until `body` has returned and the shutdown that it triggered has ended.
  func run(_ body: (ServiceGroup) async throws -> Void) async throws {
    let outcome = try await ServiceOutcome.of(sidecar, during: body)
    #expect(outcome == .returned)
  }

  /// Runs the sidecar during `body`, and then shuts it down gracefully.
  func whileRunning(_ body: () async throws -> Void) async throws {
    try await run { group in
      try await body()
      await group.triggerGracefulShutdown()
    }
  }

  /// Runs the sidecar until it sleeps, then cancels it without a release.
  func crash() async { await sidecar.crash { await time.settle() } }

  var isHeld: Bool { status.grant(at: time.now) != nil }
  var isReady: Bool { isHeld && status.isGateOpen }

  /// Requests one of the sidecar's routes.
  func fetch(_ uri: String) async -> (status: Int, body: String) {
    let response = await sidecar.routes(registry: registry).respond(to: MonitorRequest(uri: uri))
    return (Int(response.status.code), String(decoding: response.body, as: UTF8.self))
  }

  /// What the application reads at `/lock`.
  func lockDocument() async throws -> JSONValue {
    let (status, body) = await fetch("/lock")
    #expect(status == 200)
    return try JSONValue(parsing: body)
  }
}

/// The document at `/lock` while nothing is held.
let notHeldDocument: JSONValue = [
  "key": "demo/k", "held": false, "fencingToken": .null, "expiresAt": .null,
]
