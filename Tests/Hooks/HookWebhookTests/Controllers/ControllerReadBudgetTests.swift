import Kubernetes
import TestSupport
import Testing

@testable import HookWebhook

@Suite struct ControllerReadBudgetTests {
  private static let mebibyte = 1 << 20
  private let budget = ControllerReadBudget()

  private func job(_ name: String, in namespace: String = "a", byteCount: Int)
    -> WorkloadReference
  {
    let job = WorkloadReference(kind: "Job", namespace: namespace, name: name)
    budget.record(byteCount: byteCount, of: job, now: .zero)
    return job
  }

  /// No read records a size again, as if each had failed.
  @Test(arguments: 0..<20 as Range<UInt64>)
  func largeControllersOfAnySizeAndNumberShareOneRate(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let largest = (Self.mebibyte / 8) << Int.random(in: 0...6, using: &random)
    let jobs = (0..<Int.random(in: 1...200, using: &random)).map { index in
      let size = Int.random(in: largest * 3 / 4...largest, using: &random)
      return (reference: job("large-\(index)", byteCount: size), size: size)
    }
    let small = job("small", byteCount: 64 << 10)
    let foreign = job("large-0", in: "b", byteCount: Self.mebibyte)
    var total = 0
    for second in 0..<1000 {
      let now = Duration.seconds(second)
      for _ in 0..<20 {
        let job = jobs[Int.random(in: jobs.indices, using: &random)]
        if budget.allowRead(of: job.reference, now: now) { total += job.size }
      }
      // A reserved turn counts only once it is taken.
      for job in jobs where second == 999 && budget.allowRead(of: job.reference, now: now) {
        total += job.size
      }
      #expect(budget.allowRead(of: small, now: now))
      #expect(budget.allowRead(of: foreign, now: now))
    }
    #expect(total <= 1000 * Self.mebibyte + largest)
    #expect(total >= 999 * Self.mebibyte)
  }

  /// The rules ask at fixed intervals, and always in the same order.
  @Test(arguments: 0..<20 as Range<UInt64>)
  func everyControllerIsReadWithinOneRound(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let sizes = (0..<Int.random(in: 2...20, using: &random)).map { _ in
      (Self.mebibyte / 8) << Int.random(in: 0...6, using: &random)
    }
    let jobs = sizes.enumerated().map { job("large-\($0)", byteCount: $1) }
    let interval = Int.random(in: 2...10, using: &random)
    // The controller whose turn is under way can have reserved its next one already.
    let round = (sizes.reduce(0, +) + (sizes.max() ?? 0)) / Self.mebibyte + 1
    var readAt = jobs.map { _ in 0 }
    var longestWait = 0
    for second in stride(from: 0, to: 1000, by: interval) {
      for (index, job) in jobs.enumerated() {
        longestWait = max(longestWait, second - readAt[index])
        // A search for controllers must not cost them their turn.
        budget.record(byteCount: sizes[index], of: job, now: .seconds(second))
        if budget.allowRead(of: job, now: .seconds(second)) { readAt[index] = second }
      }
    }
    #expect(longestWait <= round + 2 * interval)
  }

  @Test func idleTimeIsNotSavedUp() {
    let large = job("large", byteCount: 8 * Self.mebibyte)
    let reads = [200, 200, 206, 208].map { budget.allowRead(of: large, now: .seconds($0)) }
    #expect(reads == [true, false, false, true])
  }

  @Test func aControllerThatHasBecomeSmallIsNotDelayed() {
    let large = job("large", byteCount: 8 * Self.mebibyte)
    #expect(budget.allowRead(of: large, now: .zero))
    budget.record(byteCount: 4096, of: large, now: .zero)
    #expect(budget.allowRead(of: large, now: .zero))
  }

  @Test func onlyTheSizesThatNoRuleAsksForAreForgotten() {
    let used = job("used", byteCount: 8 * Self.mebibyte)
    let unused = job("unused", byteCount: 8 * Self.mebibyte)
    let now = Duration.seconds(600)
    #expect(budget.allowRead(of: used, now: now))
    budget.record(byteCount: 0, of: job("gone", byteCount: 0), now: now)
    #expect(!budget.allowRead(of: used, now: now))
    #expect(budget.allowRead(of: unused, now: now))
  }
}
