import Testing

@testable import Kubernetes

@Suite("Kubernetes: Pods")
struct KubernetesPodTests {
  @Test func parsesTheRelevantPodFields() throws {
    let pod = try Pods.read(
      Pods.pod(
        "a", spec: #"{"nodeName":"n1","containers":[{"name":"app"}]}"#,
        status: """
          {"phase":"Running","reason":"Evicted",
           "conditions":[{"type":"Ready","reason":"x"},{"type":"ContainersReady","reason":"PodFailed"}],
           "initContainerStatuses":[
             {"name":"side","ready":true,"restartCount":2,"state":{"running":{"startedAt":""}},
              "lastState":{"terminated":{"exitCode":42}}}],
           "containerStatuses":[
             {"name":"app","state":{"terminated":{"exitCode":1}}},
             {"name":"new","state":{"waiting":{"reason":"PodInitializing"}}},
             {"name":"old","containerID":"containerd://1","state":{"waiting":{}}},
             {"name":"odd"}]}
          """))
    #expect(pod.reference == ObjectReference(namespace: "shop", name: "a", uid: "uid-a"))
    #expect(pod.node == "n1")
    #expect(pod.phase == .running)
    #expect(pod.reason == "Evicted")
    #expect(pod.readinessReason == "PodFailed")
    #expect(pod.containers.map(\.name) == ["side", "app", "new", "old", "odd"])
    #expect(
      pod.containers.map(\.state) == [
        .running, .terminated(exitCode: 1), .waiting(hasRun: false), .waiting(hasRun: true),
        .waiting(hasRun: false),
      ])
    let sidecar = try #require(pod.containers.first)
    #expect(sidecar.isReady && sidecar.latestTermination?.exitCode == 42)
    #expect(!pod.isBeingDeleted)
  }

  @Test func anUnscheduledPodHasNoNode() throws {
    #expect(try Pods.read(Pods.pod("a", spec: #"{"nodeName":""}"#)).node == nil)
    #expect(try Pods.read(Pods.pod("a")).phase == .unknown)
  }
}
