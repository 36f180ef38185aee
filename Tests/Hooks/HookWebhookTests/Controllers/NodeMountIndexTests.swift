import Testing

@testable import HookController
@testable import Kubernetes

@Suite struct NodeMountIndexTests {
  private static let disk = "kubernetes.io/csi/disk.example^1"
  private var index = NodeMountIndex()
  private var last: KubernetesNode?

  init() { index.drivers = ["disk.example"] }

  @discardableResult
  private mutating func report(
    isSilent: Bool = false, isReady: Bool = true, inUse: Set<String> = [disk],
    attached: Set<String> = [],
    boot: String = "1", isFenced: Bool = false, hasRestarted: Bool = false, at second: Int = 0
  ) -> NodeMounts? {
    var node = KubernetesNode(name: "n", isUnreachable: isSilent)
    node.isReady = isReady && !isSilent
    node.boot = .init(id: boot, machine: nil)
    node.volumesInUse = inUse
    node.volumesAttached = attached
    let fence = isFenced ? "1 csi-1 \(Self.disk)" : nil
    node.fences = DiskFences(
      annotation: fence, kubelet: isFenced && !hasRestarted ? "True" : "true")
    _ = index.update(node, old: last, now: .seconds(second))
    last = node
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

  /// Loses a node that has the disk mounted, and has the disk detached.
  private mutating func revoke(isReleased: Bool) {
    report(attached: [Self.disk])
    report(isSilent: true, attached: [Self.disk])
    report(isSilent: true, inUse: isReleased ? [] : [Self.disk])
    report(inUse: isReleased ? [] : [Self.disk], at: 500)
  }

  private var isDangerousBesideANeighbour: Bool {
    index.nodes["n"]?.endangers([Self.disk], shared: [Self.disk]) == true
  }

  @Test(arguments: [false, true], ["1", "2"])
  mutating func aRevokedMountThatAnotherPodTakesOverStaysDangerousUntilItEnds(
    isReleased: Bool, lastBoot: String
  ) {
    revoke(isReleased: isReleased)
    report(attached: [Self.disk], at: 510)
    #expect(isDangerousBesideANeighbour)
    _ = index.settle(now: .seconds(9000))
    report(attached: [Self.disk], at: 9000)
    #expect(isDangerousBesideANeighbour)
    let inUse: Set = lastBoot == "1" ? [] : [Self.disk]
    #expect(report(inUse: inUse, attached: inUse, boot: lastBoot, at: 9010) == nil)
  }

  @Test(arguments: [false, true])
  mutating func aMountThatFollowsAnUnmountIsNotRevoked(isReleased: Bool) {
    revoke(isReleased: isReleased)
    report(at: 510)
    report(inUse: [], at: 520)
    report(at: 530)
    report(attached: [Self.disk], at: 540)
    #expect(!isDangerousBesideANeighbour)
  }

  @Test(arguments: [false, true])
  mutating func aDiskThatWasNotDetachedIsNotRevoked(wasAttachedBefore: Bool) {
    report(attached: wasAttachedBefore ? [Self.disk] : [])
    report(isSilent: true, attached: wasAttachedBefore ? [Self.disk] : [])
    report(isSilent: true, attached: [Self.disk])
    report(attached: [Self.disk], at: 500)
    #expect(!isDangerousBesideANeighbour)
  }

  @Test(arguments: [false, true])
  mutating func aReplicaThatHasMissedTheReleaseFindsTheRevokedMount(isNew: Bool) {
    if !isNew { report(attached: [Self.disk]) }
    report(isSilent: true, inUse: [])
    report(isSilent: true, at: 495)
    report(at: 500)
    report(attached: [Self.disk], at: 510)
    #expect(isDangerousBesideANeighbour)
  }

  /// Loses a node, fences its disk and releases it.
  private mutating func fence() {
    report(attached: [Self.disk])
    report(isSilent: true, attached: [Self.disk], isFenced: true)
    report(isSilent: true, inUse: [], isFenced: true)
  }

  private var isFenceObsolete: Bool { index.obsoleteFences == ["n": [Self.disk]] }

  @Test(arguments: [false, true])
  mutating func aFenceStaysUntilTheUnmountEvenForAReplicaThatStartsAfterTheReturn(isNew: Bool) {
    if !isNew { fence() }
    #expect(!isFenceObsolete)
    report(inUse: [], isFenced: true, at: 500)
    #expect(!isFenceObsolete)
    report(isFenced: true, at: 510)
    _ = index.settle(now: .seconds(9000))
    report(isFenced: true, at: 9000)
    #expect(!isFenceObsolete)
    #expect(isDangerousBesideANeighbour)
    report(inUse: [], isFenced: true, at: 9010)
    #expect(isFenceObsolete)
    // A Pod has come before the fence was lifted, and waits for a fresh mount.
    report(isFenced: true, at: 9011)
    #expect(isFenceObsolete)
    report(at: 9012)
    #expect(index.obsoleteFences.isEmpty)
  }

  @Test mutating func aFenceEndsOnceANodeThatNeverListsTheDiskHasSettled() {
    fence()
    report(inUse: [], isFenced: true, at: 500)
    _ = index.settle(now: .seconds(649))
    #expect(!isFenceObsolete)
    _ = index.settle(now: .seconds(650))
    #expect(isFenceObsolete)
    #expect(isDangerousBesideANeighbour, "the fence has not been lifted yet")
    #expect(report(inUse: [], at: 651) == nil)
  }

  enum Restart: CaseIterable {
    case duringTheOutage, duringTheUnmount, afterSettling, beforeThisReplica
  }

  @Test(arguments: Restart.allCases, [false, true])
  mutating func onlyARebootEndsAFenceAfterAKubeletsRestart(restart: Restart, podWaits: Bool) {
    if restart != .beforeThisReplica { fence() }
    if restart == .duringTheUnmount || restart == .afterSettling { report(isFenced: true, at: 500) }
    if restart == .afterSettling { _ = index.settle(now: .seconds(700)) }
    for (second, isListed) in [(700, false), (710, podWaits), (720, false), (9000, false)] {
      _ = index.settle(now: .seconds(second))
      #expect(!isFenceObsolete)
      report(inUse: isListed ? [Self.disk] : [], isFenced: true, hasRestarted: true, at: second)
      #expect(!isFenceObsolete)
      #expect(index.nodes["n"]?.revoked == [Self.disk])
      #expect(index.nodes["n"]?.unreported == [Self.disk])
    }
    #expect(index.nodes["n"]?.endangers(["other"], shared: []) == false)
    report(inUse: [], boot: "2", isFenced: true, hasRestarted: true, at: 9010)
    #expect(isFenceObsolete)
    #expect(index.nodes.isEmpty)
  }

  @Test(arguments: [[], [disk]])
  mutating func aRestartedKubeletStillReportsTheUnmountOfAnAttachedDisk(attached: Set<String>) {
    report(attached: [Self.disk])
    report(isSilent: true, attached: [Self.disk], isFenced: true)
    report(attached: [Self.disk], isFenced: true, hasRestarted: true, at: 100)
    #expect(!isFenceObsolete)
    report(inUse: [], attached: attached, isFenced: true, hasRestarted: true, at: 110)
    #expect(isFenceObsolete)
  }

  @Test mutating func anAdministratorCanLiftAFenceAfterAKubeletsRestart() {
    fence()
    report(inUse: [], isFenced: true, hasRestarted: true, at: 500)
    _ = index.settle(now: .seconds(700))
    #expect(report(inUse: [], at: 710) == nil)
  }

  @Test mutating func aFenceOfADriverThatHasLeftTheListStaysUntilTheUnmount() {
    index.drivers = ["other.example"]
    report(isFenced: true, at: 500)
    report(isFenced: true, at: 510)
    _ = index.settle(now: .seconds(700))
    #expect(!isFenceObsolete)
    report(inUse: [], isFenced: true, at: 710)
    #expect(isFenceObsolete)
  }

  @Test mutating func theTimeToUnmountCountsOnlyWhileTheNodeIsReady() {
    fence()
    report(inUse: [], isFenced: true, at: 500)
    report(isReady: false, inUse: [], isFenced: true, at: 600)
    #expect(index.settle(now: .seconds(9000)) == false)
    report(inUse: [], isFenced: true, at: 9000)
    #expect(index.settle(now: .seconds(9149)) == false)
    #expect(index.settle(now: .seconds(9150)) == true)
  }

  @Test mutating func aFenceEndsWithARebootOfANodeThatIsBack() {
    fence()
    report(isSilent: true, inUse: [], boot: "2", isFenced: true, at: 490)
    #expect(!isFenceObsolete)
    report(boot: "2", isFenced: true, at: 500)
    #expect(isFenceObsolete)
  }

  @Test mutating func theFenceOfADiskThatWasNeverDetachedStaysWhileItIsMounted() {
    #expect(report(attached: [Self.disk], isFenced: true) == nil)
    #expect(!isFenceObsolete)
    report(inUse: [], attached: [Self.disk], isFenced: true)
    #expect(isFenceObsolete)
  }

  @Test mutating func aReplicaThatHasMissedTheUnmountTrustsTheOneThatLiftsTheFence() {
    fence()
    report(isFenced: true, at: 500)
    report(attached: [Self.disk], at: 520)
    #expect(!isDangerousBesideANeighbour)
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
    report(isSilent: true, inUse: [], boot: "2", at: 95)
    #expect(report(inUse: [], boot: "2", at: 100) == nil)
  }

  private mutating func delete(at second: Int) throws {
    let node = try #require(last)
    _ = index.remove(node, now: .seconds(second))
    last = nil
  }

  @Test(arguments: [false, true])
  mutating func aRevokedMountOutlastsItsNodeUntilTheMachineReboots(hadReturned: Bool) throws {
    fence()
    if hadReturned {
      report(inUse: [], isFenced: true, hasRestarted: true, at: 100)
      _ = index.settle(now: .seconds(300))
    }
    try delete(at: 400)
    for second in [500, 700, 100_000] {
      _ = index.settle(now: .seconds(second))
      report(inUse: [], at: second)
      #expect(isDangerousBesideANeighbour)
    }
    #expect(report(inUse: [], boot: "2", at: 100_010) == nil)
  }

  @Test mutating func aNodeThatWasDeletedWithItsMountsIsNotTrustedWhenItRegistersAgain() throws {
    report(isSilent: true)
    try delete(at: 100)
    #expect(index.nodes["n"]?.contact == .lost)
    #expect(
      report(inUse: [], at: 200)
        == NodeMounts(contact: .regained, revoked: [Self.disk], unreported: [Self.disk]))
  }

  @Test mutating func aDeletedNodeIsForgottenAfterADay() throws {
    report(isSilent: true)
    try delete(at: 0)
    #expect(index.settle(now: .seconds(86_400)) == true)
    #expect(index.nodes.isEmpty)
  }

  @Test mutating func withoutDriversNoNodeIsKept() {
    index.drivers = []
    #expect(report(isSilent: true) == nil)
  }
}
