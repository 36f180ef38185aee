import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

@Suite struct PermitAnnotationTests {
  private func expectDenied(
    _ pod: JSONValue, _ message: String, _ outcome: AdmissionOutcome,
    _ fields: [String: JSONValue] = [:]
  ) async throws {
    let webhookFixture = PermitAdmissionFixture()
    try await webhookFixture.expectDenial(of: pod, message, outcome, fields)
    #expect(webhookFixture.queue.calls == [] && webhookFixture.locks.calls == [])
  }

  @Test(arguments: [
    "", "0", "100001", "2.0", " 2", "2 ", "+2", "-1", "1e1", "0x2", "two", "2,000", "２", "٢", "2\n",
    "99999999999999999999999999",
  ])
  func lengthIsNotANumberInRange(text: String) async throws {
    try await expectDenied(
      Pods.permitPod(length: text), "valid length is not set", .invalidLength)
  }

  @Test(arguments: [nil, .null, 2, true, ["2"]] as [JSONValue?])
  func lengthIsNotAString(value: JSONValue?) async throws {
    try await expectDenied(
      Pods.permitPod(annotations: ["length": value]), "valid length is not set", .invalidLength)
  }

  @Test(arguments: ["0", "3601"])
  func expirationIsNotANumberInRange(text: String) async throws {
    try await expectDenied(
      Pods.permitPod(expiration: text), "valid expiration is not set", .invalidExpiration)
  }

  /// If all annotations are invalid, the errors appear one at a time in a fixed order.
  @Test func errorsAreReportedInAFixedOrder() async throws {
    let right = ["key": "k", "length": "2", "expiration": "10", "policy": "deny"]
    let order: [(String, String, AdmissionOutcome)] = [
      ("key", "valid key is not set", .invalidKey),
      ("length", "valid length is not set", .invalidLength),
      ("expiration", "valid expiration is not set", .invalidExpiration),
      ("policy", "policy must be \"deny\" or \"wait\"", .invalidPolicy),
    ]
    var notes: [String: JSONValue?] = ["key": "", "length": "", "expiration": "", "policy": ""]
    let spec: [String: JSONValue] = ["os": ["name": "windows"]]
    for (name, message, outcome) in order {
      try await expectDenied(Pods.permitPod(annotations: notes, spec: spec), message, outcome)
      notes[name] = right[name].map { .string($0) }
    }
    let windows = Pods.permitPod(annotations: notes, spec: spec)
    try await expectDenied(windows, "windows pods are not supported", .windows)
    try await expectDenied(
      Pods.permitPod(), "the request has no namespace", .ambiguous, ["namespace": ""])
  }

  @Test(arguments: [("1", "1", 1, 1), ("100000", "3600", 100_000, 3600), ("007", "010", 7, 10)])
  func numbersInRangeArePassedToTheSidecar(
    length: String, expiration: String, permits: Int, seconds: Int
  ) async throws {
    let webhookFixture = PermitAdmissionFixture()
    let admitted = try await webhookFixture.admit(
      Pods.permitPod(length: length, expiration: expiration))
    #expect(admitted.sidecar.argument("--length") == "\(permits)")
    #expect(admitted.sidecar.argument("--lock-seconds") == "\(seconds)")
    #expect(admitted.verdict.response.warnings == [])
    #expect(try await webhookFixture.queue.numbers().length == permits)
  }

  @Test func podOfTheOtherHookIsIgnored() async throws {
    let webhookFixture = PermitAdmissionFixture()
    #expect(try await webhookFixture.create(Pods.pod()).outcome == .notGuarded)
    let other = AdmissionFixture()
    #expect(try await other.create(Pods.permitPod()).outcome == .notGuarded)
    #expect(webhookFixture.queue.calls == [] && other.store.calls == [])
  }

  @Test(arguments: ["a/b~c", "ключ/鍵", " padded ", "$POD_NAME"])
  func theSemaphoreIsInTheRequestsNamespace(name: String) async throws {
    let webhookFixture = PermitAdmissionFixture()
    let verdict = try await webhookFixture.create(
      Pods.permitPod(key: name), ["namespace": "tenant"])
    let key = NamespacedKey(namespace: "tenant", key: name)
    #expect(verdict.key == key && verdict.outcome == .granted)
    #expect(try await webhookFixture.queue.inFlight(key).map(\.token) == [verdict.claim])
    #expect(try await webhookFixture.queue.inFlight() == [])
  }
}
