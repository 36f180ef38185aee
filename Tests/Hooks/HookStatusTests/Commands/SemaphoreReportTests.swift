import Coordination
import Core
import JSON
import PodContract
import Testing

@testable import HookCommands
@testable import HookStatus

@Suite struct SemaphoreReportTests {
  private static let now = 1_795_251_600

  private static func report(
    _ key: String, length: Int?, queue: Int, stale: Int = 0, reclaimed: Int = 0, lost: Int = 0,
    overLength: Duration = .zero, _ permits: [Permit] = []
  ) -> KeyReport {
    KeyReport(
      key: NamespacedKey(namespace: "demo", key: key),
      counts: SemaphoreCounts(
        length: length, free: queue, inFlight: permits.count, stale: stale,
        oldest: permits.first, reclaimed: reclaimed, lost: lost, overLength: overLength),
      permits: permits)
  }

  private static let token = Token("secret-token")

  private static let reports = [
    report(
      "web", length: 12, queue: 9, stale: 1, reclaimed: 4, lost: 2,
      overLength: .milliseconds(3500),
      [
        Permit(
          token: token,
          holder: Holder(
            pod: "web-1", podUID: "uid", node: "node-1", owner: "ReplicaSet/web",
            since: now - 3725),
          renewalAge: .milliseconds(121_900)),
        Permit(
          token: token, holder: Holder(pod: "web-", isGeneratedName: true, since: now + 5),
          renewalAge: .zero),
        Permit(token: token, holder: nil, renewalAge: .seconds(7)),
      ]),
    report("unused", length: nil, queue: 0),
  ]

  @Test func textHasATableOfSemaphoresAndOneOfHolders() {
    #expect(
      StatusTables(of: .permit, now: Self.now).text(Self.reports) == """
        KEY           LENGTH   FREE   IN USE   STALE   RECLAIMED
        demo/web      12       9      3        1       4
        demo/unused   -        0      0        0       0

        KEY        POD                NODE     AGE   LAST RENEWAL
        demo/web   web-1              node-1   62m   2m1s ago
        demo/web   web-… (reserved)   -        0s    0s ago
        demo/web   (no name)          -        -     7s ago

        """)
  }

  @Test func withoutHoldersThereIsOneTable() {
    #expect(
      StatusTables(of: .permit, now: Self.now).text([Self.reports[1]]) == """
        KEY           LENGTH   FREE   IN USE   STALE   RECLAIMED
        demo/unused   -        0      0        0       0

        """)
    #expect(
      StatusTables(of: .permit, now: 0).text([])
        == "KEY   LENGTH   FREE   IN USE   STALE   RECLAIMED\n")
  }

  @Test func wideTablesHaveExtraColumns() {
    #expect(
      StatusTables(of: .permit, now: Self.now, .init(isWide: true)).text(Self.reports) == """
        KEY           LENGTH   FREE   IN USE   STALE   RECLAIMED   LOST   OVER LENGTH
        demo/web      12       9      3        1       4           2      3s
        demo/unused   -        0      0        0       0           0      0s

        KEY        POD                NODE     AGE   LAST RENEWAL   OWNER            POD UID
        demo/web   web-1              node-1   62m   2m1s ago       ReplicaSet/web   uid
        demo/web   web-… (reserved)   -        0s    0s ago         -                -
        demo/web   (no name)          -        -     7s ago         -                -

        """)
  }

  @Test func jsonHasOneObjectForEachSemaphore() throws {
    let text = StatusJSON(now: Self.now).text(Self.reports)
    #expect(text.hasSuffix("]\n"))
    #expect(
      try JSONValue(parsing: text) == [
        [
          "key": "demo/web", "length": 12, "queue": 9, "inFlight": 3, "stale": 1,
          "reclaimed": 4, "lost": 2, "overLengthMilliseconds": 3500,
          "waitingCount": 0, "waiting": [],
          "holders": [
            [
              "silenceMilliseconds": 121_900, "pod": "web-1", "uid": "uid", "node": "node-1",
              "owner": "ReplicaSet/web", "since": "2026-11-21T07:57:55.000Z", "ageSeconds": 3725,
            ],
            [
              "silenceMilliseconds": 0, "generateName": "web-",
              "since": "2026-11-21T09:00:05.000Z", "ageSeconds": 0,
            ],
            ["silenceMilliseconds": 7000],
          ],
        ],
        [
          "key": "demo/unused", "queue": 0, "inFlight": 0, "stale": 0, "reclaimed": 0, "lost": 0,
          "overLengthMilliseconds": 0, "waitingCount": 0, "waiting": [], "holders": [],
        ],
      ])
    #expect(StatusJSON(now: 0).text([]) == "[]\n")
  }

  /// The token is a secret, because it allows releasing the permit.
  @Test func theTokenIsNotShown() {
    #expect(!StatusTables(of: .permit, now: 0).text(Self.reports).contains("secret-token"))
    #expect(!StatusJSON(now: 0).text(Self.reports).contains("secret-token"))
  }
}
