import Kubernetes
import PodContract
import Testing

@testable import HookStatus

@Suite("An administrator's limits")
struct KeyLimitsTests {
  private static let key = NamespacedKey(namespace: "team", key: "solver")

  private static func limit(in namespace: String = "team", sharedWith others: String = "[]")
    -> String
  {
    #"{"namespace": "\#(namespace)", "key": "solver", "length": 3, "sharedWith": \#(others)}"#
  }

  @Test func aLimitBelongsToAKeyInANamespace() throws {
    let text = #"[{"namespace": "team", "key": "solver", "length": 3}]"#
    #expect(try KeyLimits(parsing: text) == KeyLimits(lengths: [Self.key: 3]))
  }

  @Test func onlyTheNamedNamespacesShareOnlyThatKey() throws {
    let limits = try KeyLimits(parsing: "[\(Self.limit(sharedWith: #"["lab"]"#))]")
    #expect(limits.resolve("solver", in: "team") == Self.key)
    #expect(limits.resolve("solver", in: "lab") == Self.key)
    #expect(limits.resolve("solver", in: "other").description == "other/solver")
    #expect(limits.resolve("mesher", in: "lab").description == "lab/mesher")
  }

  @Test(arguments: [
    "", limit(), "[\(limit()), \(limit())]", #"[{"key": "solver", "length": 3}]"#,
    #"[{"namespace": "team", "key": "solver", "length": 0}]"#,
    #"[{"namespace": "team", "key": "solver", "length": "3"}]"#,
    "[\(limit(sharedWith: #""lab""#))]", "[\(limit(sharedWith: "[1]"))]",
    "[\(limit(sharedWith: #"["team"]"#))]",
    "[\(limit(sharedWith: #"["lab"]"#)), \(limit(in: "lab"))]",
    "[\(limit(sharedWith: #"["lab"]"#)), \(limit(in: "other", sharedWith: #"["lab"]"#))]",
  ])
  func invalidLimitsAreRefusedAsAWhole(text: String) {
    #expect(throws: KubernetesError.self) { try KeyLimits(parsing: text) }
  }
}
