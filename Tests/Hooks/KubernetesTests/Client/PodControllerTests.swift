import JSON
import Testing

@testable import Kubernetes

struct PodControllerTests {
  @Test(arguments: [
    ("ReplicaSet", #""spec":{"replicas":2},"status":{"replicas":1}"#, true),
    ("ReplicaSet", #""spec":{"replicas":0},"status":{}"#, false),
    ("StatefulSet", #""spec":{"replicas":1},"status":{"replicas":1}"#, false),
    ("DaemonSet", #""status":{"desiredNumberScheduled":2,"currentNumberScheduled":1}"#, true),
    ("Job", #""spec":{"parallelism":1,"completions":1},"status":{"failed":1}"#, true),
    (
      "Job", #""spec":{"parallelism":3,"completions":3},"status":{"active":1,"succeeded":2}"#, false
    ),
    ("Job", #""spec":{"parallelism":3},"status":{"active":1,"succeeded":1}"#, false),
    ("Job", #""status":{"conditions":[{"type":"Failed","status":"True"}]}"#, false),
    ("Job", #""status":{"conditions":[{"type":"Suspended","status":"False"}]}"#, true),
  ])
  func lacksPodsOnlyIfItWouldCreateOne(kind: String, fields: String, expected: Bool) throws {
    let text = #"{"metadata":{"namespace":"demo","name":"a"},\#(fields)}"#
    let node = try JSONDocument(parsing: Array(text.utf8)).root
    #expect(try PodController(kind: kind, decoding: node).lacksPods == expected)
  }
}
