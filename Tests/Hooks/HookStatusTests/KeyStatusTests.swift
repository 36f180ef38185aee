import Coordination
import JSON
import PodContract
import Testing

@testable import HookCommands
@testable import HookStatus

@Suite struct KeyStatusTests {
  private let resource = KeyStatusResource(of: .exactlyOne(variant: nil))

  @Test(arguments: ["ledger", "a.b-c", "0", String(repeating: "a", count: 253)])
  func aKeyThatIsAValidNameKeepsIt(key: String) {
    #expect(resource.name(of: key) == key)
  }

  @Test func everyKeyGetsAValidNameOfItsOwn() throws {
    let parts = [
      "a", "A", "0", "-", ".", "/", "_", " ", "é", "e\u{301}", "\n", "\u{212A}",
      String(repeating: "x", count: 252),
    ]
    var keys = parts
    for _ in 0..<2 { keys += keys.flatMap { key in parts.map { key + $0 } } }
    keys += keys.map(resource.name)
    let subdomain = try Regex(#"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"#)
    let names = keys.map(resource.name)
    #expect(names.filter { $0.utf8.count > 253 || $0.wholeMatch(of: subdomain) == nil } == [])
    #expect(Set(names).count == Set(keys.map { Array($0.utf8) }).count)
  }

  @Test func aVariantHasOtherNames() {
    #expect(KeyStatusResource(of: .exactlyOne(variant: "v")).name(of: "ledger") != "ledger")
  }

  @Test(arguments: ["x", "<", "\u{1}", "\"", "界"])
  func theLargestReportLeavesRoomForTheMetadata(character: String) throws {
    let text = String(repeating: character, count: 4096)
    let name = String(repeating: "n", count: 253)
    var status = KeyStatus(key: text)
    status.holders = Array(repeating: .init(name: name, node: name, state: "Running"), count: 50)
    status.queue = Array(repeating: "Job/" + name, count: 20)
    status.problems = Array(
      repeating: .init(object: "Deployment/" + name, message: text), count: 10)
    status.complete(after: nil, now: "2026-11-21T09:00:00Z")
    // The API server writes `<` as six bytes.
    #expect(status.encoded.count + 5 * status.encoded.count { $0 == UInt8(ascii: "<") } < 14 << 10)
    #expect(!status.holders.isEmpty)
    #expect(try JSONValue(parsing: status.encoded).decode(KeyStatus.self) == status)
  }

  @Test func theTimesStayWhileTheStateDoes() {
    func report(_ state: KeyStatus.State, after earlier: KeyStatus?, at now: String) -> KeyStatus {
      var status = KeyStatus(key: "k")
      status.state = state
      status.complete(after: earlier, now: now)
      return status
    }
    let first = report(.down, after: nil, at: "1")
    #expect(report(.down, after: first, at: "2") == first)
    #expect(report(.running, after: first, at: "2").since == "2")
  }

  @Test func anOldReportDoesNotMakeAFreeKeyHealthy() {
    var report = KeyReport(
      key: .init(namespace: "demo", key: "k"), record: KeyRecord(grants: [], waiters: []))
    report.statuses = [KeyStatus(key: "k")]
    report.statuses[0].held = 1
    #expect(report.summary == .down)
    #expect(report.problems.map(\.object) == ["Key"])
  }

  @Test func anApplicationThatNeededItsKeyOnlyToStartRunsWithoutAHolder() {
    var report = KeyReport(
      key: .init(namespace: "demo", key: "k"), record: KeyRecord(grants: [], waiters: []))
    report.statuses = [KeyStatus(key: "k")]
    #expect(report.summary == .running)
    #expect(report.problems.isEmpty)
  }

  @Test func aKeyThatIsDownIsListedFirstAlthoughTheStoreLacksIt() {
    var down = KeyStatus(key: "site")
    down.state = .down
    down.problems = [.init(object: "Deployment/site", message: "exceeded quota")]
    let ledger = NamespacedKey(namespace: "demo", key: "ledger")
    let site = NamespacedKey(namespace: "demo", key: "site")
    let cluster = ClusterSnapshot([(ledger, KeyStatus(key: "ledger")), (site, down)])
    #expect(cluster.keys(beside: [ledger]) == [site, ledger])
    let holder = Holder(pod: "ledger-0", podUID: "1", since: 0)
    let reports = [
      KeyReport(
        key: ledger,
        record: KeyRecord(grants: [.init(token: Token("t"), holder: holder)], waiters: [])),
      KeyReport(key: site, record: KeyRecord(grants: [], waiters: [])),
    ]
    let text = StatusTables(of: .lock, now: 0).text(
      StatusResult(.lock, reports).adding(cluster).reports)
    #expect(
      text == """
        KEY           STATE     POD        NODE   AGE   TIME LEFT   FENCING TOKEN
        demo/site     Down      (free)     -      -     -           -
        demo/ledger   Running   ledger-0   -      0s    no expiry   -

        KEY         OBJECT            PROBLEM
        demo/site   Deployment/site   exceeded quota

        """)
  }
}
