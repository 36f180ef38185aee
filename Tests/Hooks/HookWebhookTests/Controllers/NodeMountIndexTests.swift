import Testing

@testable import HookController
@testable import Kubernetes

@Suite struct NodeMountIndexTests {
  private static let disk = "kubernetes.io/csi/disk.example^1"
  private var index = NodeMountIndex()

  init() { index.drivers = ["disk.example"] }

  @discardableResult
  private mutating func report(
    isSilent: Bool = false, inUse: Set<String> = [disk], attached: Set<String> = [],
    boot: String = "1", at second: Int = 0
  ) -> NodeMounts? {
    var node = KubernetesNode(name: "n", isUnreachable: isSilent)
    node.boot = .init(id: boot, machine: nil)
    node.volumesInUse = inUse
    node.volumesAttached = attached
    _ = index.update(node, now: .seconds(second))
    return index.nodes["n"]
  }

  @Test mutating func aHealthyNodeIsKeptOnlyForADiskThatIsNotAttached() {
    #expect(report(attached: [Self.disk]) == nil)
    #expect(report(inUse: ["kubernetes.io/csi/disk.example.org^1"]) == nil)
    #expect(report() == NodeMounts(contact: .steady, inUse: [Self.disk]))
  }

  @Test mutating func aNodeThatReturnsWithoutItsListIsNotTrustedAtOnce() {
    #expect(report(isSilent: true, inUse: [])?.contact == .lost)
    #expect(report(inUse: [], at: 100)?.contact == .regained)
    #expect(report(at: 110)?.contact == .regained)
    #expect(index.settle(now: .seconds(249)) == false)
    #expect(index.settle(now: .seconds(250)) == true)
    #expect(index.nodes["n"] == NodeMounts(contact: .steady, inUse: [Self.disk]))
    #expect(report(inUse: [], at: 260) == nil)
  }

  @Test mutating func aNodeThatFailsAgainDoesNotSettle() {
    report(isSilent: true)
    report(at: 100)
    report(isSilent: true, at: 110)
    #expect(index.settle(now: .seconds(400)) == false)
    #expect(index.nodes["n"]?.contact == .lost)
  }

  @Test mutating func aNodeThatHasRebootedIsTrustedAtOnce() {
    report(isSilent: true)
    #expect(report(inUse: [], boot: "2", at: 100) == nil)
  }

  @Test mutating func aNodeThatWasDeletedWithItsMountsIsNotTrustedWhenItRegistersAgain() {
    report(isSilent: true)
    #expect(index.remove("n", now: .seconds(100)) == false)
    #expect(index.nodes["n"]?.contact == .lost)
    #expect(report(inUse: [], at: 200)?.contact == .regained)
  }

  @Test mutating func aDeletedNodeIsForgottenAfterADay() {
    report(isSilent: true)
    _ = index.remove("n", now: .zero)
    #expect(index.settle(now: .seconds(86_400)) == true)
    #expect(index.nodes.isEmpty)
  }

  @Test mutating func withoutDriversNoNodeIsKept() {
    index.drivers = []
    #expect(report(isSilent: true) == nil)
  }
}
