import Core
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookStatus
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct ThrottledSnapshotTests {
  private let time = ManualTime()
  private let begun = Observed(0)
  private let mayEnd = Observed(true)

  /// Counts reads and can block them.
  private func snapshot(taking duration: Duration = .zero) -> ThrottledSnapshot<Int> {
    ThrottledSnapshot(0, time: time) { [time, begun, mayEnd] last in
      begun.update { $0 += 1 }
      time.advance(by: duration)
      _ = try? await mayEnd.first { $0 ? true : nil }
      return last + 1
    }
  }

  private func run(_ snapshot: ThrottledSnapshot<Int>, _ body: () async throws -> Void) async throws
  {
    let ending = try await ServiceOutcome.of(snapshot) { group in
      try await body()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
  }

  @Test func concurrentCallersShareOneRead() async throws {
    let snapshot = snapshot()
    mayEnd.update { $0 = false }
    try await run(snapshot) {
      await withTaskGroup(of: Int.self) { askers in
        for _ in 0..<100 { askers.addTask { await snapshot.current() } }
        await time.settle(100)
        mayEnd.update { $0 = true }
        for await value in askers { #expect(value == 1) }
      }
    }
    #expect(begun.current == 1)
  }

  @Test func readsAtMostOncePerSecondAndOnlyOnDemand() async throws {
    let snapshot = snapshot()
    try await run(snapshot) {
      for _ in 0..<10 { #expect(await snapshot.current() == 1) }
      await time.settle()
      time.advance(by: .milliseconds(999))
      #expect(await snapshot.current() == 1)
      time.advance(by: .seconds(3600))
      #expect(begun.current == 1)
      #expect(await snapshot.current() == 2)
    }
  }

  @Test func slowReadLengthensTheInterval() async throws {
    let snapshot = snapshot(taking: .seconds(2))
    try await run(snapshot) {
      // That caller may have timed out.
      _ = await snapshot.current()
      await time.settle()
      time.advance(by: .milliseconds(17_999))
      #expect(await snapshot.current() == 1)
      #expect(begun.current == 1)
      time.advance(by: .milliseconds(1))
      _ = await snapshot.current()
      #expect(begun.current == 2)
    }
  }

  @Test func timedOutCallerGetsThePreviousValue() async throws {
    let snapshot = snapshot()
    try await run(snapshot) {
      #expect(await snapshot.current() == 1)
      await time.settle()
      time.advance(by: .seconds(1))
      mayEnd.update { $0 = false }
      async let value = snapshot.current()
      _ = try await begun.first { $0 == 2 ? true : nil }
      await time.settle()
      time.advance(by: .seconds(2))
      #expect(await value == 1)
    }
  }
}
