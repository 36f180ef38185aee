import Core
import Testing

@Suite struct FairQueueTests {
  @Test(arguments: [false, true])
  func eachLaneOfAKeyHasItsOwnLimit(isUrgent: Bool) {
    var queue = FairQueue<Int>(limitPerKey: 1)
    let accepted = [
      queue.append(1, for: "a", isUrgent: isUrgent), queue.append(2, for: "a", isUrgent: isUrgent),
      queue.append(3, for: "a", isUrgent: !isUrgent), queue.append(4, for: "b", isUrgent: isUrgent),
    ]
    #expect(accepted == [true, false, true, true])
    let order = (0..<4).map { _ in queue.popFirst()?.element }
    #expect(order == (isUrgent ? [1, 4, 3, nil] : [3, 4, 1, nil]))
  }
}
