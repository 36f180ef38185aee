import Testing

@testable import HookStatus
@testable import HookController
@testable import HookFacts

@Suite struct WriteScheduleTests {
  private func report(
    _ state: KeyStatus.State = .running, witness: String? = "a", problem: String? = nil
  ) -> KeyStatus {
    var status = KeyStatus(key: "k")
    status.state = state
    status.witness = witness
    status.problems = problem.map { [.init(object: "Key", message: $0)] } ?? []
    status.complete(after: nil, now: "1")
    return status
  }

  @Test func aWitnessIsWrittenOnceItHasStayed() {
    var schedule = WriteSchedule(leaderSince: .zero)
    let changes: [(String?, Int)] = [("a", 0), (nil, 10), ("b", 11), ("c", 40), ("c", 160)]
    let times = changes.map { witness, second in
      schedule.dueTime(of: report(witness: witness), over: report(), now: .seconds(second))
    }
    #expect(times == [nil, .seconds(130), .seconds(131), .seconds(160), .seconds(160)])
  }

  @Test func everyOtherChangeIsWrittenAtOnce() {
    let changes: [(KeyStatus, KeyStatus?)] = [
      (report(), nil), (report(), report(witness: nil)), (report(.down, witness: "b"), report()),
      (report(problem: "new"), report()), (report(), report(.down, problem: "old")),
    ]
    for (wanted, stored) in changes {
      var schedule = WriteSchedule(leaderSince: .zero)
      #expect(schedule.dueTime(of: wanted, over: stored, now: .seconds(1)) == .seconds(1))
    }
  }

  @Test func aNewLeaderKeepsTheProblemsUntilItHasFoundThemAgain() {
    var schedule = WriteSchedule(leaderSince: .zero)
    let stored = report(.down, problem: "exceeded quota")
    let times = ["unknown", "exceeded quota", "another"].enumerated().map { second, problem in
      schedule.dueTime(of: report(.down, problem: problem), over: stored, now: .seconds(second))
    }
    #expect(times == [WriteSchedule.takeoverTime, nil, .seconds(2)])
  }
}
