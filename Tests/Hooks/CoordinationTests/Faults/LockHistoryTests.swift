import LockHistories
import Testing

/// The history checker detects each kind of violation.
@Suite struct LockHistoryTests {
  private func kinds(_ change: (inout LockHistory) -> Void) -> [LockViolation.Kind] {
    var history = LockHistory()
    change(&history)
    return history.violations.map(\.kind)
  }

  private func statement(_ holder: String, _ token: UInt64, at second: Int)
    -> LockHistory.HolderReport
  {
    LockHistory.HolderReport(
      holder, token: token, requestedAt: .seconds(second),
      respondedAt: .milliseconds(second * 1000 + 500))
  }

  @Test func sequentialHoldersAreValid() {
    let kinds = kinds {
      $0.runs = [
        .init("a", from: .seconds(1), until: .seconds(3)),
        .init("b", from: .seconds(3), until: .seconds(5)),
        .init("a", from: .seconds(5), until: .seconds(6)),
      ]
      // A single holder's fencing token may grow, or stay the same across a restart.
      $0.reports = [
        statement("a", 1, at: 1), statement("a", 2, at: 2), statement("b", 4, at: 3),
        statement("a", 5, at: 5),
      ]
      $0.writes = [
        .init("a", token: 1), .init("a", token: 2), .init("b", token: 4), .init("b", token: 4),
        .init("a", token: 5),
      ]
      $0.faultsEndedAt = .seconds(4)
    }
    #expect(kinds.isEmpty)
  }

  @Test func overlappingHoldersAreReported() {
    let runs: [LockHistory.Run] = [
      .init("a", from: .seconds(1), until: .seconds(9)),
      .init("b", from: .seconds(5), until: .seconds(20)),
    ]
    #expect(kinds { $0.runs = runs } == [.twoRan])
  }

  @Test func holdingAfterASuccessorIsReported() {
    #expect(
      kinds {
        $0.reports = [statement("a", 1, at: 1), statement("b", 2, at: 2), statement("a", 1, at: 3)]
      }
        == [.twoHeld])
    // Concurrent requests may complete in any order.
    #expect(
      kinds {
        $0.reports = [
          statement("a", 1, at: 1), statement("b", 2, at: 3),
          .init("a", token: 1, requestedAt: .seconds(2), respondedAt: .seconds(4)),
        ]
      }.isEmpty)
  }

  @Test(arguments: [1, 2] as [UInt64])
  func aNonIncreasingFencingTokenIsReported(token: UInt64) {
    #expect(
      kinds { $0.reports = [statement("a", 2, at: 1), statement("b", token, at: 2)] }
        == [.tokenDidNotGrow])
  }

  @Test func aWriteAfterTheSuccessorsWriteIsReported() {
    let register = FencedRegister()
    for (holder, token) in [("a", 1), ("b", 2), ("a", 1), ("b", 2)] as [(String, UInt64)] {
      register.write(token, by: holder)
    }
    // The register rejects old tokens, so only a duplicated token gets through.
    #expect(register.refused == 1 && register.history.violations.isEmpty)
    for holder in ["c", "d", "c"] { register.write(3, by: holder) }
    #expect(register.history.violations.map(\.kind) == [.staleWrite])
  }

  @Test func aLockThatIsNeverGrantedIsReported() {
    let kinds = kinds {
      $0.runs = [.init("a", from: .seconds(1), until: .seconds(3))]
      $0.faultsEndedAt = .seconds(2)
    }
    #expect(kinds == [.lostLock])
  }
}
