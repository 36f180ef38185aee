import JSON
import Testing

@testable import Kubernetes

struct NodeFitTests {
  private func allows(_ spec: JSONValue, taints: [JSONValue] = []) -> Bool {
    NodeFit(spec: spec).allows(name: "node-1", labels: ["pool": "a", "cores": "4"], taints: taints)
  }

  @Test func aTaintMustBeToleratedUnlessItIsOnlyAPreference() {
    let taint: JSONValue = ["key": "gpu", "value": "yes", "effect": "NoSchedule"]
    #expect(!allows([:], taints: [taint]))
    #expect(allows([:], taints: [["key": "gpu", "effect": "PreferNoSchedule"]]))
    #expect(allows(["tolerations": [["operator": "Exists"]]], taints: [taint]))
    #expect(allows(["tolerations": [["key": "gpu", "value": "yes"]]], taints: [taint]))
    #expect(!allows(["tolerations": [["key": "gpu", "value": "no"]]], taints: [taint]))
  }

  @Test func theNodeSelectorMustMatch() {
    #expect(allows(["nodeSelector": ["pool": "a"]]))
    #expect(!allows(["nodeSelector": ["pool": "b"]]))
  }

  @Test(arguments: [
    ("pool", "In", "a", true), ("pool", "NotIn", "a", false), ("zone", "In", "a", false),
    ("zone", "NotIn", "a", true), ("zone", "Exists", "", false), ("cores", "Gt", "2", true),
  ])
  func theRequiredAffinityMustMatch(key: String, operation: String, value: String, expected: Bool) {
    let requirement: JSONValue = [
      "key": .string(key), "operator": .string(operation), "values": [.string(value)],
    ]
    let required: JSONValue = ["nodeSelectorTerms": [["matchExpressions": [requirement]]]]
    let affinity: JSONValue = ["requiredDuringSchedulingIgnoredDuringExecution": required]
    #expect(allows(["affinity": ["nodeAffinity": affinity]]) == expected)
  }
}
