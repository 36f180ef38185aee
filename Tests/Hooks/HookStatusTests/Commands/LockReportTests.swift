import Coordination
import Core
import JSON
import PodContract
import ServiceKit
import Testing

@testable import HookCommands
@testable import HookStatus

@Suite struct LockReportTests {
  private static let now = 1_795_251_600

  private static func report(
    _ key: String, _ holder: Holder?, timeLeft: Duration?, fencingToken: UInt64 = 7
  ) -> KeyReport {
    KeyReport(
      key: NamespacedKey(namespace: "demo", key: key),
      snapshot: LockSnapshot(
        owner: LockOwnership(
          record: LockRecord(token: Token("secret-token"), holder: holder),
          timeLeft: timeLeft),
        fencingToken: fencingToken))
  }

  /// A lock in a store with witnesses.
  private static func held(timeLeft: Duration) -> LockSnapshot {
    let holder = Holder(pod: "web-1", podUID: "uid", node: "node-1", since: 0)
    let owner = LockOwnership(
      record: LockRecord(token: Token("t"), holder: holder), timeLeft: timeLeft)
    var snapshot = LockSnapshot(owner: owner, fencingToken: 7)
    snapshot.supportsWitness = true
    return snapshot
  }

  private static let reports = [
    report(
      "web",
      Holder(
        pod: "web-1", podUID: "uid", node: "node-1", owner: "ReplicaSet/web", since: now - 3725),
      timeLeft: .milliseconds(41_900)),
    report(
      "starting", Holder(pod: "job-", isGeneratedName: true, since: now + 5),
      timeLeft: .seconds(120), fencingToken: 12),
    report("foreign", nil, timeLeft: nil, fencingToken: 0),
    KeyReport(
      key: NamespacedKey(namespace: "demo", key: "free"),
      snapshot: LockSnapshot(owner: nil, fencingToken: 3)),
  ]

  @Test func aDelayedFailoverNamesItsCauseAndItsRemedy() {
    var snapshot = Self.held(timeLeft: .seconds(41))
    snapshot.witness = "hook-1"
    snapshot.isFailoverDelayed = true
    let report = KeyReport(key: Self.reports[0].key, snapshot: snapshot)
    let text = StatusTables(of: .lock, now: Self.now).text([report])
    for part in [
      "Failover is delayed: demo/web: Pod web-1 and its witness hook-1",
      "machine has rebooted", "Nodes of both were deleted",
      "node node-1", "node.kubernetes.io/out-of-service", "release --force",
    ] {
      #expect(text.contains(part), "\(part)")
    }
    #expect(StatusJSON(now: Self.now).text([report]).contains(#""failoverDelayed":true"#))
  }

  @Test(arguments: [(nil, false, "no"), ("hook-1", false, "yes"), ("hook-1", true, "silent")])
  func aStoreWithWitnessesHasAColumnForThem(witness: String?, isDelayed: Bool, cell: String) {
    var snapshot = Self.held(timeLeft: .zero)
    snapshot.witness = witness
    snapshot.isFailoverDelayed = isDelayed
    let lines = StatusTables(of: .lock, now: 0).text([
      KeyReport(key: Self.reports[0].key, snapshot: snapshot)
    ])
    .split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
    #expect(lines[0].last == "WITNESS")
    #expect(lines[1].suffix(3) == ["unknown", "7", cell])
  }

  @Test func textIsAlignedUnderAHeader() {
    #expect(
      StatusTables(of: .lock, now: Self.now).text(Self.reports) == """
        KEY             POD                NODE     AGE   TIME LEFT   FENCING TOKEN
        demo/web        web-1              node-1   62m   41s         7
        demo/starting   job-… (reserved)   -        0s    2m          12
        demo/foreign    (no name)          -        -     no expiry   -
        demo/free       (free)             -        -     -           3

        """)
    #expect(
      StatusTables(of: .lock, now: 0).text([])
        == "KEY   POD   NODE   AGE   TIME LEFT   FENCING TOKEN\n")
  }

  @Test func wideTableAddsOwnerAndUID() {
    #expect(
      StatusTables(of: .lock, now: Self.now, .init(isWide: true)).text([
        Self.reports[0], Self.reports[3],
      ])
        == """
        KEY         POD      NODE     AGE   TIME LEFT   FENCING TOKEN   OWNER            POD UID
        demo/web    web-1    node-1   62m   41s         7               ReplicaSet/web   uid
        demo/free   (free)   -        -     -           3               -                -

        """)
  }

  @Test func jsonHasOneObjectForEachLock() throws {
    let text = StatusJSON(now: Self.now).text(Self.reports)
    #expect(text.hasSuffix("]\n"))
    #expect(
      try JSONValue(parsing: text) == [
        [
          "key": "demo/web", "held": true, "fencingToken": 7, "waiting": [],
          "timeLeftMilliseconds": 41900,
          "holder": [
            "pod": "web-1", "uid": "uid", "node": "node-1", "owner": "ReplicaSet/web",
            "since": "2026-11-21T07:57:55.000Z", "ageSeconds": 3725,
          ],
        ],
        [
          "key": "demo/starting", "held": true, "fencingToken": 12, "waiting": [],
          "timeLeftMilliseconds": 120_000,
          "holder": [
            "generateName": "job-", "since": "2026-11-21T09:00:05.000Z", "ageSeconds": 0,
          ],
        ],
        ["key": "demo/foreign", "held": true, "fencingToken": 0, "waiting": []],
        ["key": "demo/free", "held": false, "fencingToken": 3, "waiting": []],
      ])
    #expect(StatusJSON(now: 0).text([]) == "[]\n")
  }

  /// The token is a secret, because it allows releasing the lock.
  @Test func theTokenIsNotShown() {
    #expect(!StatusTables(of: .lock, now: 0).text(Self.reports).contains("secret-token"))
    #expect(!StatusJSON(now: 0).text(Self.reports).contains("secret-token"))
  }

  @Test(arguments: [
    (0, "1970-01-01T00:00:00.000Z"), (951_782_399, "2000-02-28T23:59:59.000Z"),
    (951_782_400, "2000-02-29T00:00:00.000Z"), (1_709_251_199, "2024-02-29T23:59:59.000Z"),
    (4_107_542_400, "2100-03-01T00:00:00.000Z"), (253_402_300_799, "9999-12-31T23:59:59.000Z"),
  ])
  func timesAreInUTC(since: Int, text: String) throws {
    let report = Self.report("k", Holder(pod: "p", since: since), timeLeft: nil)
    let json = try JSONValue(parsing: StatusJSON(now: since).text([report]))
    #expect(json.array?.first?["holder"]?["since"] == .string(text))
  }
}
