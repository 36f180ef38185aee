import Kubernetes
import Testing

@testable import HookWebhook

@Suite struct ControllerSearchTests {
  @Test(arguments: [KubernetesError.Kind.unreachable, .tooManyRequests, .unexpectedStatus(500)])
  func aSearchFollowsSoonAfterALongOutage(kind: KubernetesError.Kind) {
    #expect(ControllerSearch.delay(after: .init(kind, ""), retry: 1000) <= .seconds(10))
  }

  @Test func largeControllersDelayOnlyTheWakesOfTheirOwnNamespace() {
    var schedule = ControllerSearch.WakeSchedule()
    let delays = ["a", "a", "b", "a"].map { schedule.add(byteCount: 8 << 20, in: $0) }
    #expect(delays == [.zero, .seconds(8), .zero, .seconds(16)])
  }

  @Test func aMissingRightIsSeldomTriedAgain() {
    #expect(ControllerSearch.delay(after: .init(.forbidden, ""), retry: 1000) > .seconds(60))
  }
}
