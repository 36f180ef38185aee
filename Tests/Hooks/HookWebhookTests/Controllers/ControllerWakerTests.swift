import Kubernetes
import Testing

@testable import HookWebhook

@Suite("Waker: searches for controllers")
struct ControllerWakerTests {
  @Test(arguments: [KubernetesError.Kind.unreachable, .tooManyRequests, .unexpectedStatus(500)])
  func aSearchFollowsSoonAfterALongOutage(kind: KubernetesError.Kind) {
    #expect(ControllerWaker.searchDelay(after: .init(kind, ""), retry: 1000) <= .seconds(10))
  }

  @Test func aMissingRightIsSeldomTriedAgain() {
    #expect(ControllerWaker.searchDelay(after: .init(.forbidden, ""), retry: 1000) > .seconds(60))
  }
}
