import HookFacts
import JSON
import Kubernetes
import Testing

struct MainContainerTests {
  @Test(
    arguments: [
      (nil, "app", true), (nil, "proxy", false), ("proxy", "proxy", true), ("proxy", "app", false),
      ("missing", "app", true),
    ] as [(String?, String, Bool)])
  func aPodWithoutTheSidecarServesOnlyWhileItsMainContainerRuns(
    defaultContainer: String?, running: String, serves: Bool
  ) throws {
    let names = ["app", "proxy"]
    let statuses = names.map { ($0 == running ? WatchedPods.Report.running : .crashing).status($0) }
    var pod: JSONValue = [
      "metadata": ["name": "a", "namespace": "demo", "uid": "1", "annotations": [:]],
      "spec": ["containers": .array(names.map { ["name": .string($0)] })],
      "status": ["phase": "Running", "containerStatuses": .array(statuses)],
    ]
    pod["metadata"]?["annotations"]?["kubectl.kubernetes.io/default-container"] =
      defaultContainer.map(JSONValue.string)
    let root = try JSONDocument(parsing: pod.encoded).root
    #expect(try MainContainer.runs(in: KubernetesPod(root)) == serves)
  }
}
