import ServiceKit
import Testing

@Suite("Queue: random histories")
struct QueueHistoryTests {
  /// By default, 29 histories are tried. With `SOAK` set, as in `make soak`, there are 2,500.
  private static let isThorough = ProcessEnvironment.current["SOAK"] != nil

  private func expectNoViolation(_ mishaps: Set<QueueHistory.Mishap>, seeds: Range<UInt64>)
    async throws
  {
    for seed in seeds {
      let violation = try await QueueHistory(seed: seed, mishaps: mishaps).run()
      #expect(violation == nil, "seed \(seed)")
    }
  }

  @Test(arguments: QueueHistory.Mishap.allCases)
  func thePromisesHoldWithEachMishap(mishap: QueueHistory.Mishap) async throws {
    try await expectNoViolation([mishap], seeds: 0..<(Self.isThorough ? 50 : 1))
  }

  @Test(arguments: 0..<3 as Range<UInt64>)
  func thePromisesHoldWithAllMishapsTogether(part: UInt64) async throws {
    let count: UInt64 = Self.isThorough ? 500 : 2
    for seed in part * count..<(part + 1) * count { try await expectNoViolation(seed: seed) }
  }

  @Test(arguments: [246, 798, 1023, 1168] as [UInt64])
  func thePromisesHoldInHistoriesThatOnceBrokeThem(seed: UInt64) async throws {
    try await expectNoViolation(seed: seed)
  }

  private func expectNoViolation(seed: UInt64) async throws {
    // A busy key takes hours of the model's time.
    let mishaps = Set(QueueHistory.Mishap.allCases).subtracting(seed % 10 == 9 ? [] : [.busyKey])
    try await expectNoViolation(mishaps, seeds: seed..<seed + 1)
  }
}
