import Coordination
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

/// The whole Pod after its admission by the semaphore's hook.
@Suite struct PermitInjectionTests {
  private static let domain = Pods.permitDomain

  /// The expected sidecar, with permit arguments instead of lock arguments.
  private func sidecar(_ token: Token) throws -> JSONValue {
    try WholePodTests.sidecar(
      token, of: .atLeastSemaphore(variant: nil), port: 65530,
      terms: [
        "--length", "2", "--lock-seconds", "10",
        "--heartbeat-interval-seconds", "30", "--stale-threshold-seconds", "120",
      ])
  }

  private var template: SidecarTemplate {
    var template = PermitAdmissionFixture.template
    template.storeArguments = WholePodTests.storeArguments
    return template
  }

  @Test func aGrantedPodGetsItsSidecarSupervisorsAndTwoLabels() async throws {
    let webhookFixture = PermitAdmissionFixture(template)
    let before = Pods.permitPod(spec: ["initContainers": [Pods.container("migrate")]])
    let admitted = try await webhookFixture.admit(before)
    #expect(admitted.verdict.outcome == .granted)
    #expect(admitted.verdict.claim == admitted.token)
    var expected = before
    expected["metadata"]?["labels"] = [:]
    expected["metadata"]?["labels"]?["\(Self.domain)/managed"] = "true"
    expected["metadata"]?["labels"]?["\(Self.domain)/lock-id"] = .string(admitted.token.publicID)
    for name in ["migrate", "app"] {
      WholePodTests.supervise(name, in: &expected, by: webhookFixture.identity)
    }
    expected.insertContainer(try sidecar(admitted.token), in: "initContainers", first: true)
    #expect(admitted.pod.differences(from: expected) == [])
    try await webhookFixture.expectNoLock()
  }

  /// Permits have no fencing token, so a user-written one would mislead the application.
  @Test func aFencingTokenIsNeitherSetNorLeft() async throws {
    let plain = try await PermitAdmissionFixture().admit(Pods.permitPod())
    #expect(plain.pod.annotation("\(Self.domain)/fencing-token") == nil)
    let forged = try await PermitAdmissionFixture().admit(
      Pods.permitPod(annotations: [
        "fencing-token": "999", "\(Pods.domain)/fencing-token": "7",
      ]))
    #expect(forged.pod.annotation("\(Self.domain)/fencing-token") == nil)
    #expect(forged.pod.annotation("\(Pods.domain)/fencing-token") == "7")
  }

  @Test func claimNamesThePodButHasNoUID() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let admitted = try await webhookFixture.admit(Pods.permitPod(name: nil, owner: "web-1"))
    let permit = try #require(try await webhookFixture.queue.inFlight().first)
    #expect(permit.token == admitted.token)
    #expect(
      permit.holder
        == Holder(
          pod: "app-", isGeneratedName: true, owner: "ReplicaSet/web-1",
          since: Example.today))
    #expect(admitted.token.text.count == 36)
  }

  /// A claim that is never taken over expires after the claim time, regardless of the threshold.
  @Test(arguments: [20, 120, 3600])
  func claimExpiresAfterTheClaimTime(seconds: Int) async throws {
    let webhookFixture = PermitAdmissionFixture(claimTTL: .seconds(seconds))
    _ = try await webhookFixture.admit(Pods.permitPod(length: "1"))
    webhookFixture.time.advance(by: .seconds(min(seconds, 120)))
    #expect(try await webhookFixture.create(Pods.permitPod(length: "1")).outcome == .exhausted)
    webhookFixture.time.advance(by: .nanoseconds(1))
    _ = try await webhookFixture.admit(Pods.permitPod(length: "1"))
    #expect(try await webhookFixture.queue.numbers().reclaimed == 1)
  }

  @Test func hostNetworkSidecarListensOnAUnixSocket() async throws {
    let admitted = try await PermitAdmissionFixture().admit(
      Pods.permitPod(spec: ["hostNetwork": true]))
    let id = admitted.token.publicID
    let address = "unix:@at-least-semaphore-pod-sidecar-\(id)"
    #expect(admitted.sidecar.argument("--probe-address") == address)
    let probe = admitted.sidecar["readinessProbe"]
    #expect(probe?["httpGet"] == nil)
    #expect(
      probe?["exec"]?["command"]
        == [
          "/at-least-semaphore-pod-hook", "sidecar", "check", "--probe-address", .string(address),
          "--path", .string("/held/\(id)"),
        ])
  }

  @Test func aVariantIsInEveryName() async throws {
    let webhookFixture = PermitAdmissionFixture(template, variant: "blue")
    let admitted = try await webhookFixture.admit(Pods.permitPod(variant: "blue"))
    #expect(admitted.sidecar["name"] == "at-least-semaphore-pod-sidecar-blue")
    #expect(
      admitted.pod.names(of: "volumes") == [
        "at-least-semaphore-pod-sidecar-blue-grant", "at-least-semaphore-pod-sidecar-blue-pod",
      ])
    #expect(admitted.pod.label("blue.\(Self.domain)/managed") == "true")
    #expect(admitted.pod.label("\(Self.domain)/managed") == nil)
    #expect(try await webhookFixture.create(Pods.permitPod()).outcome == .notGuarded)
  }
}
