import Core
import Testing

@Suite struct SharedTaskTests {
  @Test func allCallersGetTheSameResult() async {
    let (gate, open) = AsyncStream.makeStream(of: Int.self)
    let shared = SharedTask { await gate.first { _ in true } }
    async let first = shared.value(within: .seconds(60))
    async let second = shared.value(within: .seconds(60))
    open.yield(7)
    #expect(await first == 7)
    #expect(await second == 7)
    #expect(await shared.value(within: .seconds(60)) == 7)
  }

  @Test func aTimedOutOrCancelledCallerStopsWaiting() async {
    let (gate, open) = AsyncStream.makeStream(of: Int.self)
    let shared = SharedTask { await gate.first { _ in true } }
    #expect(await shared.value(within: .milliseconds(1)) == nil)
    let task = Task { await shared.value(within: .seconds(3600)) }
    task.cancel()
    #expect(await task.value == nil)
    open.yield(7)
    #expect(await shared.value(within: .seconds(60)) == 7)
  }
}
