import PodContract
import Testing

@testable import Coordination

/// Covers every combination of votes from one to five servers.
@Suite struct QuorumTallyTests {
  enum Response: Character, CaseIterable {
    case ours = "o"
    case free = "f"
    case firstOther = "A"
    case secondOther = "B"
    case failure = "x"
  }

  enum Outcome: String { case ours, first, second, outdated, split, unavailable, open }

  private static let first = LockRecord(token: Token("first"), holder: nil)
  private static let second = LockRecord(token: Token("second"), holder: nil)

  static func tally(_ responses: some Sequence<Response>, members: Int) -> QuorumTally {
    var tally = QuorumTally(members: members)
    for (node, response) in responses.enumerated() {
      switch response {
      case .ours: tally.add(.ours(counter: UInt64(node)), from: node)
      case .free: tally.add(.free, from: node)
      case .firstOther:
        tally.add(.others(.init(record: first, timeLeft: .seconds(node))), from: node)
      case .secondOther: tally.add(.others(.init(record: second, timeLeft: nil)), from: node)
      case .failure: tally.add(failure: "gone", from: node)
      }
    }
    return tally
  }

  static func outcome(_ tally: QuorumTally) -> Outcome {
    switch tally.decision {
    case nil: .open
    case .ours: .ours
    case .others(let owner): owner.record == first ? .first : .second
    case .split: .split
    case .outdated: .outdated
    case .unavailable: .unavailable
    }
  }

  @Test(arguments: [
    (1, "o", Outcome.ours), (1, "A", .first), (1, "x", .unavailable), (1, "f", .split),
    (2, "o", .open), (2, "oo", .ours), (2, "x", .unavailable), (2, "oA", .split),
    (2, "AA", .first),
    (3, "o", .open), (3, "oo", .ours), (3, "ox", .open), (3, "oxo", .ours), (3, "oxA", .split),
    (3, "xx", .unavailable), (3, "AA", .first), (3, "AB", .open), (3, "ABo", .split),
    (3, "ABA", .first), (3, "oAB", .split), (3, "ofB", .split), (3, "fff", .split),
    (4, "oo", .open), (4, "ooo", .ours), (4, "xx", .unavailable), (4, "ooAA", .split),
    (4, "xAAA", .first), (4, "xoo", .open),
    (5, "ooo", .ours), (5, "xxx", .unavailable), (5, "xxoo", .open), (5, "xxooo", .ours),
    (5, "xxooA", .split), (5, "ooAAB", .split), (5, "BAoBB", .second),
  ])
  func votesProduceTheExpectedOutcome(members: Int, responses: String, expected: Outcome) {
    let responses = responses.compactMap { Response(rawValue: $0) }
    #expect(Self.outcome(Self.tally(responses, members: members)) == expected)
  }

  @Test(arguments: 1...5) func everySequenceOfVotesIsDecidedCorrectly(members: Int) {
    var wrong: [String] = []
    Self.walk([], members: members, decided: .open, wrong: &wrong)
    #expect(wrong.isEmpty, "\(wrong.prefix(5))")
  }

  private static func walk(
    _ responses: [Response], members: Int, decided: Outcome, wrong: inout [String]
  ) {
    let tally = tally(responses, members: members)
    let outcome = outcome(tally)
    let left = members - responses.count
    func count(_ response: Response) -> Int { responses.count(where: { $0 == response }) }
    func check(_ condition: Bool, _ what: String) {
      if !condition { wrong.append("\(String(responses.map(\.rawValue))) of \(members): \(what)") }
    }
    let majority = members / 2 + 1
    check(decided == .open || decided == outcome, "\(decided) became \(outcome)")
    check((outcome == .ours) == (count(.ours) >= majority), "ours")
    check((outcome == .first) == (count(.firstOther) >= majority), "the first other's")
    check((outcome == .second) == (count(.secondOther) >= majority), "the second other's")
    check((outcome == .unavailable) == (count(.failure) > members - majority), "unavailable")
    check(left > 0 || outcome != .open, "open although all have answered")
    check(outcome != .split || left == 0, "split although some have not responded")
    let lost = count(.free) + count(.firstOther) + count(.secondOther)
    check(tally.isCertainlyNotOurs == (lost > members - majority), "certainly not ours")
    if left == 0, outcome != .unavailable {
      let completions = [Response.firstOther, .secondOther].map { other in
        Self.tally(responses.map { $0 == .failure ? other : $0 }, members: members)
      }
      let isFree = completions.allSatisfy { $0.majorityOwner == nil }
      check(tally.hasCertainlyNoOwner == isFree, "certainly no owner")
    }
    if left == 0 { return }
    for response in Response.allCases {
      walk(responses + [response], members: members, decided: outcome, wrong: &wrong)
    }
  }

  /// One server of three may have lost its data. The client waits only while a new Pod would have to.
  @Test(arguments: [
    ("oo", Outcome.ours), ("o", .open), ("ox", .outdated), ("xx", .unavailable),
  ])
  func aQuorumMustConfirmTheLastHolder(others: String, expected: Outcome) {
    var tally = Self.tally(others.compactMap { Response(rawValue: $0) }, members: 3)
    tally.add(.outdated, from: 2)
    #expect(Self.outcome(tally) == expected)
  }

  @Test func aMajorityWithAnotherLastHolderOutdatesTheClient() {
    var tally = Self.tally([.ours], members: 3)
    for node in 1...2 { tally.add(.outdated, from: node) }
    #expect(Self.outcome(tally) == .outdated)
  }

  @Test func theOwnersLongestTTLIsReported() {
    let tally = Self.tally([.firstOther, .failure, .firstOther], members: 3)
    #expect(tally.majorityOwner?.timeLeft == .seconds(2))
  }

  @Test func failuresRecordWhetherTheRequestMayHaveRun() {
    var tally = QuorumTally(members: 3)
    tally.add(failure: "refused", mayHaveRun: false, from: 0)
    tally.add(failure: "silent", from: 1)
    #expect(tally.failures.map(\.mayHaveRun) == [false, true])
  }
}
