import Coordination
import Core
import JSON
import Kubernetes
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission

@Suite(.timeLimit(.minutes(2))) struct FairAdmissionTests {
  @Test(arguments: [false, true])
  func onlyTheBusyNamespaceIsThrottled(isDryRun: Bool) async throws {
    var fixture = AdmissionFixture()
    let time = fixture.time
    let share = FairShare("store requests", slots: 2, waitingPerKey: 1, time: time)
    var claims = fixture.hook.claims
    claims.share = share
    fixture.hook = PodAdmission(
      identity: fixture.identity, template: AdmissionFixture.template,
      claims: claims, time: time)
    let webhook = fixture
    let fields: [String: JSONValue] = ["dryRun": isDryRun ? true : false]

    try await share.run(for: "demo", deadline: time.now) {
      async let waiting = webhook.create(Pods.pod(), fields)
      await time.settle()
      _ = try await webhook.admit(Pods.pod(), ["namespace": "other"])
      time.advance(by: .seconds(9))
      let verdict = try await waiting
      #expect(verdict.outcome == .throttled)
      let status = try JSONValue(parsing: verdict.response.encoded(uid: "u"))["response"]?["status"]
      #expect(status?["code"] == 429 && status?["details"]?["retryAfterSeconds"] == 1)
      #expect(
        status?["message"]?.string?.hasPrefix("try again: demo has too many store requests") == true
      )
    }
    _ = try await webhook.admit(Pods.pod(), fields)
  }
}
