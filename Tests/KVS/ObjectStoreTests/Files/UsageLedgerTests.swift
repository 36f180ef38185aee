import Testing

@testable import ObjectStore

@Suite struct UsageLedgerTests {
  @Test(arguments: [0, 50, 500])
  func aScanWithoutConcurrentChangesSetsTheTotal(_ recorded: Int) {
    var totals = UsageLedger.Totals()
    totals.record(old: 0, new: recorded)
    let start = totals
    let accuracy = totals.correct(scanned: 100, since: start)
    #expect(accuracy == .exact)
    #expect(totals.used == 100)
  }

  /// The scan saw neither, one or both of a removed file of 30 bytes and a new one of 20 bytes.
  @Test(arguments: [70, 90, 100, 120])
  func aScanDuringChangesKeepsACorrectTotal(_ scanned: Int) {
    var totals = UsageLedger.Totals()
    totals.record(old: 0, new: 100)
    let start = totals
    totals.record(old: 30, new: 0)
    totals.record(old: 0, new: 20)
    let accuracy = totals.correct(scanned: scanned, since: start)
    #expect(accuracy == .plausible)
    #expect(totals.used == 90)
  }

  @Test(arguments: [0, 500])
  func aScanDuringChangesGivesAWrongTotalItsUpperBound(_ recorded: Int) {
    var totals = UsageLedger.Totals()
    totals.record(old: 0, new: recorded)
    let start = totals
    totals.record(old: 0, new: 20)
    let accuracy = totals.correct(scanned: 100, since: start)
    #expect(accuracy == .estimated)
    #expect(totals.used == 120)
  }
}
