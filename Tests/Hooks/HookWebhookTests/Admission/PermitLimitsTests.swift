import Kubernetes
import PodContract
import Testing

@testable import HookWebhook

@Suite("An administrator's limits")
struct PermitLimitsTests {
  private static let limit = #"{"namespace": "team", "key": "solver", "length": 3}"#

  @Test func aLimitBelongsToAKeyInANamespace() throws {
    let key = NamespacedKey(namespace: "team", key: "solver")
    #expect(try PermitLimits.parse("[\(Self.limit)]") == [key: 3])
  }

  @Test(arguments: [
    "", limit, "[\(limit), \(limit)]", #"[{"key": "solver", "length": 3}]"#,
    #"[{"namespace": "team", "key": "solver", "length": 0}]"#,
    #"[{"namespace": "team", "key": "solver", "length": "3"}]"#,
  ])
  func invalidLimitsAreRefusedAsAWhole(text: String) {
    #expect(throws: KubernetesError.self) { try PermitLimits.parse(text) }
  }
}
