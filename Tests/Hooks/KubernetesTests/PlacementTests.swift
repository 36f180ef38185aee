import JSON
import Testing

@testable import Kubernetes

@Suite struct PlacementTests {
  private static let required = "requiredDuringSchedulingIgnoredDuringExecution"

  @Test func onlyTheOwnGateIsRemoved() {
    let pod: JSONValue = [
      "metadata": ["resourceVersion": "7"],
      "spec": ["schedulingGates": [["name": "ours"], ["name": "theirs"]]],
    ]
    #expect(
      Placement.anywhere.patch(removing: "ours", from: pod) == [
        "metadata": ["resourceVersion": "7"], "spec": ["schedulingGates": [["name": "theirs"]]],
      ])
  }

  @Test func aNodeNarrowsEachOfTheOwnersAlternatives() {
    let zones: [JSONValue] = ["a", "b"].map {
      ["matchExpressions": [["key": "zone", "operator": "In", "values": [$0]]]]
    }
    let affinity: JSONValue = [
      "nodeAffinity": [Self.required: ["nodeSelectorTerms": .array(zones)]]
    ]
    let patch = Placement.on(node: "n").patch(
      removing: "ours", from: ["spec": ["affinity": affinity]])
    let terms = patch["spec"]?["affinity"]?["nodeAffinity"]?[Self.required]?["nodeSelectorTerms"]?
      .array
    #expect(terms?.map { $0["matchExpressions"] } == zones.map { $0["matchExpressions"] })
    #expect(terms?.map { $0["matchFields"]?.array?.first?["values"] } == [["n"], ["n"]])
  }
}
