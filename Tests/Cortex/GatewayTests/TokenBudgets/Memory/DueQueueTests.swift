import TestSupport
import Testing

@testable import Gateway

@Suite struct DueQueueTests {
  @Test(arguments: 1...20 as ClosedRange<UInt64>)
  func elementsComeInTheOrderInWhichTheyAreDue(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    var queue = DueQueue<Int64>()
    var waiting: [Int64] = []
    var now: Int64 = 0
    for _ in 0..<500 {
      if Bool.random(using: &random) {
        let due = now + Int64.random(in: -3...40, using: &random)
        queue.insert(due, due: due)
        waiting.append(due)
      } else {
        now += Int64.random(in: 0...9, using: &random)
        let next = queue.next(now: now)
        #expect(next == waiting.filter { $0 <= now }.min())
        if let next, let place = waiting.firstIndex(of: next) { waiting.remove(at: place) }
      }
      #expect(queue.count == waiting.count)
    }
  }
}
