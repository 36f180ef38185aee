import Core
import ServiceLifecycle
import Testing

@testable import PodHook

@Suite(.timeLimit(.minutes(2))) struct ThrottledSnapshotTests {
  private let time = ManualTime()
  private let begun = Observed(0)
  private let mayEnd = Observed(true)

  /// Counts looks, and holds them up on demand.
  private func look(taking duration: Duration = .zero) -> ThrottledSnapshot<Int> {
    ThrottledSnapshot(0, time: time) { [time, begun, mayEnd] last in
      begun.update { $0 += 1 }
      time.advance(by: duration)
      _ = try? await mayEnd.first { $0 ? true : nil }
      return last + 1
    }
  }

  private func run(_ look: ThrottledSnapshot<Int>, _ body: () async throws -> Void) async throws {
    let ending = try await Ending.of(look) { group in
      try await body()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
  }

  @Test func allWhoAskAtOnceShareOneLook() async throws {
    let look = look()
    mayEnd.update { $0 = false }
    try await run(look) {
      await withTaskGroup(of: Int.self) { askers in
        for _ in 0..<100 { askers.addTask { await look.current() } }
        await time.settle(100)
        mayEnd.update { $0 = true }
        for await value in askers { #expect(value == 1) }
      }
    }
    #expect(begun.current == 1)
  }

  @Test func thereIsOneLookASecondAndNoneWithoutAQuestion() async throws {
    let look = look()
    try await run(look) {
      for _ in 0..<10 { #expect(await look.current() == 1) }
      await time.settle()
      time.advance(by: .milliseconds(999))
      #expect(await look.current() == 1)
      time.advance(by: .seconds(3600))
      #expect(begun.current == 1)
      #expect(await look.current() == 2)
    }
  }

  @Test func afterALongLookThereIsALongPause() async throws {
    let look = look(taking: .seconds(2))
    try await run(look) {
      // That one may have lost patience.
      _ = await look.current()
      await time.settle()
      time.advance(by: .milliseconds(17_999))
      #expect(await look.current() == 1)
      #expect(begun.current == 1)
      time.advance(by: .milliseconds(1))
      _ = await look.current()
      #expect(begun.current == 2)
    }
  }

  @Test func whoWaitsTooLongGetsWhatWasSeenBefore() async throws {
    let look = look()
    try await run(look) {
      #expect(await look.current() == 1)
      await time.settle()
      time.advance(by: .seconds(1))
      mayEnd.update { $0 = false }
      async let value = look.current()
      _ = try await begun.first { $0 == 2 ? true : nil }
      await time.settle()
      time.advance(by: .seconds(2))
      #expect(await value == 1)
    }
  }
}
