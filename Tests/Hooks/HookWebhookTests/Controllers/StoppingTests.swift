import Kubernetes
import Testing

@testable import HookController
@testable import HookFacts

@Suite("Controller: what proves that a Pod has stopped")
struct StoppingTests {
  private typealias Report = WatchedPods.Report

  @Test("The kubelet has ended it, and no container is left")
  func proven() throws {
    #expect(try WatchedPods.stopped().hasStopped)
    let killed = try WatchedPods.pod(
      phase: "Failed", readiness: "PodFailed", sidecar: .terminated(0),
      application: .terminated(137))
    #expect(killed.hasStopped)
    let waited = try WatchedPods.pod(
      phase: "Failed", readiness: "PodFailed", sidecar: .terminated(0), application: .unstarted)
    #expect(waited.hasStopped)
  }

  @Test("Containers that ended may start again while the Pod is not over")
  func restarts() throws {
    let pod = try WatchedPods.pod(sidecar: .terminated(42), application: .terminated(137))
    #expect(!pod.hasStopped)
  }

  @Test("A phase that the Pod garbage collector sets is no proof")
  func garbageCollection() throws {
    for application in [Report.running, .terminated(1), .crashing, .unstarted] {
      let pod = try WatchedPods.pod(
        phase: "Failed", readiness: "ContainersNotReady", sidecar: .terminated(0),
        application: application)
      #expect(!pod.hasStopped, "\(application)")
    }
  }

  @Test("A remaining container means that the Pod has not stopped")
  func leftovers() throws {
    for left in [Report.running, .crashing] {
      let pod = try WatchedPods.pod(phase: "Failed", sidecar: .terminated(0), application: left)
      #expect(!pod.hasStopped, "\(left)")
    }
    #expect(try !WatchedPods.pod(phase: "Failed", sidecar: nil, application: nil).hasStopped)
  }

  @Test("A rejected Pod has a reason and no container that ran")
  func rejected() throws {
    let refused = try WatchedPods.refused()
    #expect(refused.wasRejectedByKubelet && !refused.hasStopped)
    let waiting = try WatchedPods.pod(
      phase: "Failed", reason: "NodeAffinity", sidecar: .unstarted, application: .unstarted)
    #expect(waiting.wasRejectedByKubelet && !waiting.hasStopped)
    let others = [
      try WatchedPods.pod(phase: "Failed", sidecar: nil, application: nil),
      try WatchedPods.pod(reason: "NodeLost", sidecar: nil, application: nil),
      try WatchedPods.pod(phase: "Failed", reason: "Evicted", sidecar: .terminated(0)),
    ]
    for pod in others { #expect(!pod.wasRejectedByKubelet) }
    #expect(try WatchedPods.managed(refused).stage == .rejected)
  }
}
