import Redis
import Testing

@testable import RedisTopology
@testable import RedisUpstream

@Suite struct SentinelViewTests {
  private func report(_ host: String, _ epoch: Int64, isPromoting: Bool = false) -> SentinelReport {
    SentinelReport(primary: RedisAddress(host: host), epoch: epoch, isPromoting: isPromoting)
  }

  /// The primary that three sentinels lead to, after they named `new` with epoch 5.
  private func primary(after reports: [SentinelReport], isPrimaryDown: Bool = false) -> String? {
    var view = SentinelView()
    view.update([report("new", 5)], sentinels: 3, isPrimaryDown: false)
    view.update(reports, sentinels: 3, isPrimaryDown: isPrimaryDown)
    return view.primary?.host
  }

  @Test func theHighestEpochWinsAgainstAMajority() {
    #expect(primary(after: [report("new", 5), report("next", 6), report("new", 5)]) == "next")
  }

  @Test func staleOrMissingSentinelsChangeNothing() {
    #expect(primary(after: []) == "new")
    #expect(primary(after: [report("old", 4)], isPrimaryDown: true) == "new")
    #expect(primary(after: [report("old", 4), report("old", 4)]) == "new")
  }

  @Test func sentinelsThatLostTheirEpochAreFollowed() {
    let reset = report("other", 0)
    #expect(primary(after: [reset, reset], isPrimaryDown: true) == "other")
    #expect(primary(after: [reset, reset, reset]) == "other")
    var view = SentinelView()
    for next in [report("new", 5), report("new", 0), report("next", 1)] {
      view.update([next], sentinels: 1, isPrimaryDown: false)
    }
    #expect(view.primary?.host == "next")
  }

  @Test func onlyAFailoverOfTheCurrentPrimaryHoldsCommands() {
    var view = SentinelView()
    view.update(
      [report("new", 5), report("old", 4, isPromoting: true)], sentinels: 2, isPrimaryDown: false)
    #expect(!view.isPromoting)
    view.update([report("new", 5, isPromoting: true)], sentinels: 2, isPrimaryDown: false)
    #expect(view.isPromoting)
  }

  @Test func aReportHasOnlyValidReachableReplicas() throws {
    let master: RESPValue = ["ip", "old", "config-epoch", "7", "failover-state", "reconf_slaves"]
    let replicas: RESPValue = [
      ["ip", "a", "port", "1", "flags", "slave"],
      ["ip", "b", "port", "2", "flags", "s_down,slave"],
      ["ip", "c", "port", "0"], "text",
    ]
    let parsed = SentinelReport(master: master, address: ["new", "6379"], replicas: replicas)
    var expected = report("new", 7)
    expected.replicas = [RedisAddress(host: "a", port: 1)]
    #expect(parsed == expected)
  }

  /// Any reply gives a valid address or no report.
  @Test func malformedRepliesAreRejected() {
    let values: [RESPValue] = [
      .null, .simpleError("ERR"), "", "host", "6379", "-1", "65536", .integer(.max), [], .map([]),
    ]
    for host in values {
      for port in values {
        let parsed = SentinelReport(master: [host, port], address: [host, port], replicas: [host])
        let isValid = port == "6379" && host.string?.isEmpty == false
        #expect((parsed != nil) == isValid)
        #expect(ServerStatus([host, port]) == nil)
      }
    }
  }
}
