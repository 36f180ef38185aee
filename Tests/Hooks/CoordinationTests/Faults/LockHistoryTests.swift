import LockHistories
import Testing

/// The history checker detects each kind of violation.
@Suite struct LockHistoryTests {
  private let bound = FreezeBound(margin: .seconds(2), stopping: .seconds(1))

  private func kinds(_ change: (inout LockHistory) -> Void) -> [LockViolation.Kind] {
    var history = LockHistory()
    change(&history)
    return history.violations(bound).map(\.kind)
  }

  private func said(_ holder: String, _ token: UInt64, at second: Int) -> LockHistory.HolderReport {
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
        said("a", 1, at: 1), said("a", 2, at: 2), said("b", 4, at: 3), said("a", 5, at: 5),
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
    func frozen(_ holder: String, from start: Int, until end: Int) -> [LockViolation.Kind] {
      kinds {
        $0.runs = runs
        $0.freezes = [.init(holder, from: .seconds(start), until: .seconds(end))]
      }
    }
    #expect(frozen("a", from: 3, until: 8).isEmpty)
    // These freezes do not explain the overlap: wrong holder, too late, ended too early, too short.
    #expect(frozen("b", from: 3, until: 8) == [.twoRan])
    #expect(frozen("a", from: 6, until: 9) == [.twoRan])
    #expect(frozen("a", from: 2, until: 7) == [.twoRan])
    #expect(frozen("a", from: 4, until: 8) == [.twoRan])
  }

  @Test func holdingAfterASuccessorIsReported() {
    #expect(
      kinds { $0.reports = [said("a", 1, at: 1), said("b", 2, at: 2), said("a", 1, at: 3)] }
        == [.twoHeld])
    // Concurrent requests may complete in any order.
    #expect(
      kinds {
        $0.reports = [
          said("a", 1, at: 1), said("b", 2, at: 3),
          .init("a", token: 1, requestedAt: .seconds(2), respondedAt: .seconds(4)),
        ]
      }.isEmpty)
  }

  @Test(arguments: [1, 2] as [UInt64])
  func aNonIncreasingFencingTokenIsReported(token: UInt64) {
    #expect(
      kinds { $0.reports = [said("a", 2, at: 1), said("b", token, at: 2)] }
        == [.tokenDidNotGrow])
  }

  @Test func aWriteAfterTheSuccessorsWriteIsReported() {
    let register = FencedRegister()
    for (holder, token) in [("a", 1), ("b", 2), ("a", 1), ("b", 2)] as [(String, UInt64)] {
      register.write(token, by: holder)
    }
    // The register rejects old tokens, so only a duplicated token gets through.
    #expect(register.refused == 1 && register.history.violations(bound).isEmpty)
    for holder in ["c", "d", "c"] { register.write(3, by: holder) }
    #expect(register.history.violations(bound).map(\.kind) == [.staleWrite])
  }

  @Test func aLockThatIsNeverGrantedIsReported() {
    let kinds = kinds {
      $0.runs = [.init("a", from: .seconds(1), until: .seconds(3))]
      $0.faultsEndedAt = .seconds(2)
    }
    #expect(kinds == [.lostLock])
  }
}
