import JSON
import Kubernetes
import Testing

@testable import HookController
@testable import HookFacts

@Suite("Controller: whether an application cannot run")
struct FailingPodTests {
  private typealias Report = WatchedPods.Report

  private func isFailing(_ application: Report, _ others: [String: Report] = [:]) throws -> Bool {
    let pod = try WatchedPods.initialized(
      application: application, others: others.map { $1.status($0) })
    return try WatchedPods.managed(pod).isFailing
  }

  private func isFailing(initContainers: Report...) throws -> Bool {
    let pod = try WatchedPods.pod(application: .unstarted) { pod in
      let reports = [.running] + initContainers
      pod["status"]?["initContainerStatuses"] = .array(
        reports.enumerated().map { $1.status("init-\($0)") })
    }
    return try WatchedPods.managed(pod).isFailing
  }

  @Test(arguments: [
    "CrashLoopBackOff", "ErrImagePull", "ImagePullBackOff", "InvalidImageName",
    "CreateContainerConfigError", "RunContainerError",
  ])
  func aContainerThatCannotStartFails(reason: String) throws {
    #expect(try isFailing(.waiting(reason)))
    #expect(try isFailing(.waiting(reason), ["unguarded": .running, "second": .terminated(0)]))
    #expect(try isFailing(initContainers: .terminated(0), .waiting(reason), .unstarted))
  }

  /// The two guarded containers, and how far the application has come.
  @Test(
    arguments: [
      (.unstarted, .unstarted, .absent), (.running, .unstarted, .created),
      (.terminated(0), .running, .hasRun), (.terminated(1), .terminated(0), .hasRun),
      (.terminated(0), .terminated(0), .succeeded),
    ] as [(WatchedPods.Report, WatchedPods.Report, GuardedApplication.Progress)])
  func onlyGuardedContainersShowTheApplicationsProgress(
    first: WatchedPods.Report, second: WatchedPods.Report, expected: GuardedApplication.Progress
  ) throws {
    let others = [second.status("second"), Report.terminated(0).status("unguarded")]
    let pod = try WatchedPods.initialized(
      application: first, others: others, restartPolicy: "OnFailure")
    #expect(try WatchedPods.managed(pod).application == expected)
  }

  @Test func aSlowImagePullIsNoFailure() throws {
    #expect(try !isFailing(.unstarted) && !isFailing(.waiting("ContainerCreating")))
    #expect(try !isFailing(.unstarted, ["second": .crashing]))
    #expect(try !isFailing(initContainers: .terminated(0), .unstarted))
  }

  @Test func aCrashingSecondaryContainerIsNoFailure() throws {
    #expect(try !isFailing(.running, ["second": .crashing]))
    #expect(try !isFailing(.terminated(0), ["unguarded": .crashing]))
    #expect(try !isFailing(initContainers: .crashing, .running))
  }
}
