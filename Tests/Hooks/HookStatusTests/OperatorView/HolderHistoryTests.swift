import Coordination
import PodContract
import Testing

@testable import HookStatus

@Suite struct HolderHistoryTests {
  private static let key = NamespacedKey(namespace: "demo", key: "k")

  /// A lock with 10 seconds of its TTL left.
  private static func lock(_ pod: String, since: Int, key: NamespacedKey = key) -> KeyReport {
    let holder = Holder(pod: pod, podUID: "uid-\(pod)", since: since)
    let owner = LockOwnership(
      record: LockRecord(token: Token("token"), holder: holder), timeLeft: .seconds(10))
    return KeyReport(
      key: key, snapshot: LockSnapshot(owner: owner, fencingToken: 1))
  }

  @Test func failoverKeepsThePreviousHolder() throws {
    var history = HolderHistory()
    #expect(history.read([Self.lock("a", since: 5)], at: 100).isEmpty)
    #expect(history.read([Self.lock("a", since: 5)], at: 115).isEmpty)
    let events = history.read([Self.lock("b", since: 127)], at: 130)
    #expect(events.map(\.kind) == [.ended(.unknown), .acquired])
    #expect(events.map(\.time) == [115, 127])
    let hold = try #require(history.previous[Self.key]?.first)
    #expect(hold.pod == "a" && hold.start == 5 && hold.lastSeen == 115)
    #expect(history.observed == [100...130])
  }

  @Test func holderThatIsGoneBeforeItsLockExpiresReleasedIt() {
    var history = HolderHistory()
    history.read([Self.lock("a", since: 5)], at: 100)
    #expect(history.read([], at: 102).map(\.kind) == [.ended(.released)])
  }

  @Test func reacquiringStartsANewHold() {
    var history = HolderHistory()
    history.read([Self.lock("a", since: 100)], at: 100)
    #expect(history.read([Self.lock("a", since: 100)], at: 101).isEmpty)
    #expect(history.read([Self.lock("a", since: 110)], at: 115).count == 2)
  }

  @Test func nodeClockThatIsAheadEndsNoHold() {
    var history = HolderHistory()
    for time in [100, 101, 115, 140] {
      #expect(history.read([Self.lock("a", since: 130)], at: time).isEmpty)
    }
    history.read([], at: 141)
    #expect(history.previous[Self.key]?.map(\.start) == [100])
  }

  @Test func nodeClockThatIsBehindShowsNoOverlap() {
    var history = HolderHistory()
    history.read([Self.lock("a", since: 5)], at: 100)
    for time in [115, 130] { history.read([Self.lock("b", since: 80)], at: time) }
    history.read([], at: 145)
    history.read([Self.lock("c", since: 120)], at: 160)
    history.read([], at: 175)
    let periods = history.previous[Self.key]?.map { $0.start...$0.lastSeen }
    #expect(periods == [5...100, 100...130, 130...160])
  }

  @Test func partialReadEndsNoHold() {
    var history = HolderHistory()
    history.read([Self.lock("a", since: 5)], at: 100)
    #expect(history.read([], isComplete: false, at: 101).isEmpty)
    #expect(history.previous.isEmpty && history.observed == [100...100])
  }

  @Test func gapsAndFailuresAreNotObserved() {
    var history = HolderHistory()
    for time in [0, 15, 500, 515] { history.read([], at: time) }
    history.interrupt()
    for time in [530, 545] { history.read([], at: time) }
    #expect(history.observed == [0...15, 500...515, 530...545])
    for time in 1...100 { history.read([], at: time * 1000) }
    #expect(history.observed.count == HolderHistory.periodLimit)
  }

  @Test func sizeIsBounded() {
    var history = HolderHistory()
    for time in 0..<50 { history.read([Self.lock("p\(time)", since: time)], at: time) }
    #expect(history.previous[Self.key]?.count == HolderHistory.capacity.perKey)
    #expect(history.previous[Self.key]?.last?.pod == "p48")
    let locks = (0..<10_000).map {
      Self.lock("a", since: 0, key: NamespacedKey(namespace: "demo", key: "\($0)"))
    }
    history.read(locks, at: 100)
    history.read([], at: 101)
    #expect(history.previous.values.joined().count == HolderHistory.capacity.total)
    #expect(history.previous[Self.key] == nil)
  }
}

extension HolderHistory {
  @discardableResult
  fileprivate mutating func read(
    _ locks: [KeyReport], isComplete: Bool = true, at now: Int
  ) -> [OperatorPage.Event] {
    record(locks, isComplete: isComplete, at: now)
  }
}
