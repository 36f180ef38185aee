import Coordination
import Core
import JSON
import Kubernetes
import Logging
import PodContract
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

/// The admission and the injection with `--lock-mode kubernetes`.
@Suite(.timeLimit(.minutes(2))) struct LeaseModeTests {
  private static let volume = "exactly-one-pod-sidecar-token"

  private func fixture(_ address: String = "[fd00::1]:9444") throws -> AdmissionFixture {
    var template = AdmissionFixture.template
    template.storeRoute = StoreRoute(
      address: try #require(ListenAddress(address)), serverName: "hook.ns.svc", trustBundle: "PEM")
    return AdmissionFixture(template)
  }

  @Test func onlyTheSidecarGetsTheTokenAndTheRoute() async throws {
    let webhook = try fixture()
    let admitted = try await webhook.admit(
      Pods.pod(spec: [
        "containers": [Pods.container("app"), Pods.container("istio-proxy")],
        "automountServiceAccountToken": false,
      ]))
    let (pod, sidecar) = (admitted.pod, admitted.sidecar)
    #expect(sidecar.argument("--store-address") == "[fd00::1]:9444")
    #expect(sidecar.argument("--store-server-name") == "hook.ns.svc")
    #expect(sidecar["env"]?.array?.last == ["name": "STORE_CA", "value": "PEM"])
    #expect(sidecar["volumeMounts"]?[0]?["name"]?.string == Self.volume)
    #expect(pod.container("app")?["volumeMounts"] == [Pods.grantMount])
    let token = pod["spec"]?["volumes"]?[0]?["projected"]?["sources"]?[0]?["serviceAccountToken"]
    #expect(token == ["audience": "hook.ns.svc", "expirationSeconds": 86_400, "path": "token"])
    #expect(sidecar["securityContext"]?["runAsGroup"] == 1337)
    let again = try await webhook.create(pod)
    #expect(again.outcome == .reinvoked && again.response.patch == nil)
  }

  @Test func aCopiedPodGetsTheCurrentRoute() async throws {
    let original = try await fixture().admit(Pods.pod()).pod
    let copy = try await fixture("10.0.0.9:443").admit(original)
    #expect(copy.sidecar.argument("--store-address") == "10.0.0.9:443")
    let common = ["exactly-one-pod-sidecar-grant", "exactly-one-pod-sidecar-pod"]
    #expect(
      copy.pod.names(of: "volumes") == [Self.volume, "exactly-one-pod-sidecar-state"] + common)
    #expect(try await AdmissionFixture().admit(original).pod.names(of: "volumes") == common)
  }

  @Test func admitsNothingBeforeTheFirstCheckAndStaysReadyAfterIt() async throws {
    var webhook = AdmissionFixture()
    let isAllowed = Observed(false)
    let requireRight: @Sendable () throws -> Void = {
      if !isAllowed.current { throw KubernetesError(.forbidden, "cannot create tokenreviews") }
    }
    let monitor = StoreRouteMonitor(
      serverName: "hook.ns.svc", check: { try requireRight() },
      findAddress: {
        try requireRight()
        return .tcp(host: "10.0.0.9", port: 9444)
      }, trustBundle: { "PEM" }, time: webhook.time,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    webhook.hook.storeRoutes = monitor
    _ = try await ServiceOutcome.of(monitor) { group async throws in
      await webhook.time.settle()
      #expect(await monitor.healthCheck() == .unhealthy("cannot create tokenreviews"))
      let refused = try await webhook.create(Pods.pod())
      #expect(refused.response.denial?.message.contains("cannot create tokenreviews") == true)
      #expect(webhook.store.calls == [])
      for value in [true, false] {
        isAllowed.update { $0 = value }
        await webhook.time.step()
        #expect(await monitor.healthCheck() == .healthy)
      }
      let sidecar = try await webhook.admit(Pods.pod()).sidecar
      #expect(sidecar.argument("--store-address") == "10.0.0.9:9444")
      await group.triggerGracefulShutdown()
    }
  }

  @Test func aSidecarGetsAnExpirationOfAtMostAnHour() async throws {
    let webhook = AdmissionFixture(traits: .leases)
    let sidecar = try await webhook.admit(Pods.pod(expiration: "31536000")).sidecar
    #expect(sidecar.argument("--expiration-seconds") == "3600")
  }

  @Test(
    arguments: [
      (nil, "60", "900", ""), ("120", "60", "120", ""), ("0", "60", nil, ""), (nil, "900", nil, ""),
      (nil, "15", "900", ""), ("0", "15", nil, "expiration 15 is short for Leases"),
      (
        "901", "60", "900", "outage-tolerance 901 is reduced to 900: the webhook allows at most 900"
      ),
      ("60", "60", nil, "outage-tolerance 60 is reduced to 0: it must exceed the expiration"),
    ] as [(String?, String, String?, String)])
  func aPodCanOnlyLowerItsOutageTolerance(
    wanted: String?, expiration: String, granted: String?, warning: String
  ) async throws {
    let webhook = AdmissionFixture(traits: .leases, maximumTolerance: 900)
    let claims = webhook.hook.claims
    let pod = Pods.pod(
      expiration: expiration, annotations: ["outage-tolerance": wanted.map(JSONValue.string)])
    #expect(try await webhook.admit(pod).sidecar.argument("--outage-tolerance-seconds") == granted)
    let annotations = try JSONDocument(parsing: pod.encoded).root.field("metadata", "annotations")
    let warnings = claims.hook.warnings(
      try PodAnnotations(
        reading: #require(annotations), in: "demo", of: webhook.identity,
        by: claims.hook.annotationRules
      ))
    #expect(warnings.map { $0.hasPrefix(warning) } == (warning.isEmpty ? [] : [true]))
  }

  @Test(arguments: ["", "-1", "3601", "15m"])
  func anInvalidOutageToleranceIsRefused(text: String) async throws {
    let pod = Pods.pod(annotations: ["outage-tolerance": .string(text)])
    let message = try await AdmissionFixture().create(pod).response.denial?.message
    #expect(message?.contains("outage-tolerance must be a number of seconds from 0 to") == true)
  }

  @Test func limitsTheLengthAndWarnsAboutShortExpirations() throws {
    func read(_ expiration: String, length: String? = nil) throws -> [String] {
      let pod = Pods.pod(
        expiration: expiration, annotations: ["length": length.map(JSONValue.string)])
      let root = try JSONDocument(parsing: pod.encoded).root
      let locks = AdmissionFixture(traits: .leases).hook.claims
      let claims = length == nil ? locks : PermitAdmissionFixture(traits: .leases).hook.claims
      let annotations = try #require(try root.field("metadata", "annotations"))
      return claims.hook.warnings(
        try PodAnnotations(
          reading: annotations, in: "demo", of: .exactlyOne(variant: nil),
          by: claims.hook.annotationRules))
    }
    #expect(try read("59").first?.hasPrefix("expiration 59 is short for Leases") == true)
    #expect(try read("3601").first?.hasPrefix("expiration 3601 is reduced to 3600") == true)
    #expect(try read("86400").first?.contains("the delay of a failover") == true)
    #expect(try read("3600") == [])
    #expect(try read("60") + read("10", length: "200") == [])
    let refusal = #expect(throws: PodRefusal.self) { try read("60", length: "201") }
    #expect(refusal?.message.contains("run the hook with Redis") == true)
  }
}
