import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct EntryLogTests {
  /// Returns an edited copy of `previous`. The small alphabet makes prefixes and suffixes overlap.
  private func payload(after previous: [UInt8], _ random: inout SeededRandom) -> [UInt8] {
    if Int.random(in: 0..<300, using: &random) == 0 { return .init(repeating: 1, count: 70_000) }
    var payload = previous.count > 1000 && Bool.random(using: &random) ? [] : previous
    let start = Int.random(in: 0...payload.count, using: &random)
    let end = min(start + .random(in: 0..<12, using: &random), payload.count)
    let inserted = (0..<Int.random(in: 0..<12, using: &random)).map { _ in
      UInt8.random(in: 0...1, using: &random)
    }
    payload.replaceSubrange(start..<end, with: inserted)
    return payload
  }

  @Test(arguments: 0..<Soak.size(6, soaking: 200))
  func behavesLikeAnArray(seed: Int) {
    var random = SeededRandom(seed: UInt64(seed))
    var log = EntryLog(startingAt: 5)
    var expected: [Entry] = []
    for step in 0..<600 {
      // Odd seeds often empty the log, and even ones fill several blocks.
      if !expected.isEmpty, Int.random(in: 0..<(seed % 2 == 0 ? 4 : 2), using: &random) == 0 {
        log.removeFirst()
        expected.removeFirst()
      } else {
        let entry = Entry(
          number: log.next, kind: step % 50 == 0 ? .end : .event,
          payload: payload(after: expected.last?.payload ?? [], &random))
        log.append(entry)
        expected.append(entry)
      }
      #expect(log.count == expected.count && log.cost == expected.reduce(0) { $0 + $1.cost })
      let position = UInt32.random(in: log.first - 1...log.next + 1, using: &random)
      let rest = expected.filter { $0.number > position }
      #expect(log.cost(after: position) == rest.reduce(0) { $0 + $1.cost })
      #expect(log.entries(after: position).elementsEqual(rest))
    }
  }
}
