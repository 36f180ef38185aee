import Core
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar

@Suite(.timeLimit(.minutes(2))) struct RestartWatchTests {
  @Test func aCrashLoopIsNotOverdueButAForgottenContainerIs() {
    var timer = RestartWatch.Timer()
    var now = Duration.zero
    func isOverdue(after seconds: Int, isActive: Bool) -> Bool {
      now += .seconds(seconds)
      return timer.isOverdue(isActive: isActive, now: now)
    }
    // A slow pull, and then the kubelet's back-off.
    for pause in [900, 10, 20, 40, 80, 160, 300, 300] {
      #expect(!isOverdue(after: pause, isActive: false))
      #expect(!isOverdue(after: 2, isActive: true))
    }
    #expect(isOverdue(after: 340, isActive: false))
  }

  @Test func underAnAffectedKubeletTheSidecarEnds() async throws {
    let time = ManualTime(unixSeconds: 0)
    let supervisors = MemorySupervisors()
    let watch = RestartWatch(
      effects: SidecarEffects(supervisors: supervisors, notices: nil, readPodInfo: { _ in "" }),
      time: time)
    // The kubelet was upgraded while the Pod ran.
    watch.didReceive(uri: "/startupz/id", userAgent: "kube-probe/1.34")
    watch.didReceive(uri: "/held/id", userAgent: "kube-probe/1.35")
    await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await watch.run() }
      await time.settle()
      supervisors.hasWaitingApplication = false
      time.advance(by: .seconds(40))
      let result = await group.nextResult()
      #expect(throws: FatalError.self) { try result?.get() }
    }
  }
}
