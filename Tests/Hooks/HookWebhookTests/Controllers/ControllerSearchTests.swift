import Kubernetes
import Testing

@testable import HookWebhook

@Suite struct ControllerSearchTests {
  @Test(arguments: [KubernetesError.Kind.unreachable, .tooManyRequests, .unexpectedStatus(500)])
  func aSearchFollowsSoonAfterALongOutage(kind: KubernetesError.Kind) {
    #expect(ControllerSearch.delay(after: .init(kind, ""), retry: 1000) <= .seconds(10))
  }

  @Test func aMissingRightIsSeldomTriedAgain() {
    #expect(ControllerSearch.delay(after: .init(.forbidden, ""), retry: 1000) > .seconds(60))
  }
}
