import Testing

@testable import Coordination

@Suite struct WaitQueueStateTests {
  private func context(at seconds: Int) -> ChangeContext {
    var context = ChangeContext(now: .seconds(seconds))
    context.waiterLifetime = .seconds(360)
    context.livenessCheckTimeout = .seconds(10)
    return context
  }

  @Test func theArrivalsZeroAndOneAreAheadOfAllOrdinaryWaiters() {
    var queue = WaitQueueState()
    for (id, arrival) in [("first", nil), ("second", nil), ("pod", 0), ("job", 1)]
      as [(String, UInt64?)]
    {
      _ = queue.join(Waiter(id: id, arrival: arrival), Holder(pod: id, since: 0), context(at: 0))
    }
    #expect(queue.ids == ["pod", "job", "first", "second"])
  }

  @Test(arguments: [9, 10])
  func aWaiterThatMissedTheLivenessCheckDoesNotReturnWhenItEnds(end: Int) {
    var queue = WaitQueueState()
    _ = queue.join(Waiter(id: "dead"), Holder(pod: "dead", since: 0), context(at: 0))
    queue.updateLivenessCheck(isFree: true, context(at: 0))
    queue.updateLivenessCheck(isFree: false, context(at: end))
    #expect(queue.waitingPods(now: .seconds(11)).count == (end < 10 ? 1 : 0))
  }
}
