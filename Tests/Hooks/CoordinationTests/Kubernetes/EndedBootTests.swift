import Kubernetes
import PodContract
import Testing

@testable import Coordination

/// Rule 10 of docs/design/witness.md.
@Suite struct EndedBootTests {
  /// What a Node shows now.
  enum Report: CaseIterable {
    case sameBoot, rebooted, otherMachine, noStatus, gone

    var boot: KubernetesNode.Boot? {
      switch self {
      case .sameBoot: .init(id: "first", machine: "machine")
      case .rebooted: .init(id: "second", machine: "machine")
      case .otherMachine: .init(id: "second", machine: "other")
      case .noStatus, .gone: nil
      }
    }
  }

  private func showEnd(holder: Report, witness: Report, recorded: KubernetesNode.Boot?) -> Bool {
    var owner = LockState.Owner(
      token: Token("t"), holder: Holder(pod: "a", podUID: "u", node: "holder", since: 0),
      renewal: Renewal(ttl: .seconds(60), ChangeContext(now: .zero)))
    owner.witness = WitnessRecord(
      id: "w", replica: "w", node: "witness", toleranceSeconds: 900, boot: recorded,
      holderBoot: recorded)
    var nodes: [String: KubernetesNode] = [:]
    for (name, report) in ["holder": holder, "witness": witness] where report != .gone {
      nodes[name] = KubernetesNode(name: name, isUnreachable: false)
      nodes[name]?.boot = report.boot
    }
    return EndedBootCheck.showEnd(of: owner, nodes)
  }

  @Test(arguments: Report.allCases, Report.allCases)
  func theHoldersMachineHasRebootedOrBothNodesHaveChanged(holder: Report, witness: Report) {
    let changes: [Report] = [.rebooted, .otherMachine, .gone]
    let haveBothChanged = changes.contains(holder) && changes.contains(witness)
    let isShown = showEnd(holder: holder, witness: witness, recorded: Report.sameBoot.boot)
    #expect(isShown == (holder == .rebooted || haveBothChanged))
  }

  @Test(arguments: Report.allCases, Report.allCases)
  func withoutRecordedBootsBothNodesMustBeGone(holder: Report, witness: Report) {
    let areBothGone = holder == .gone && witness == .gone
    #expect(showEnd(holder: holder, witness: witness, recorded: nil) == areBothGone)
  }
}
