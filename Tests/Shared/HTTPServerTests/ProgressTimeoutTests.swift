import NIOCore
import Testing

@testable import HTTPServer

@Suite struct ProgressTimeoutTests {
  private static func time(_ seconds: Int64) -> NIODeadline {
    .uptimeNanoseconds(0) + .seconds(seconds)
  }

  /// Follows the timer, and returns the first other action with its time.
  private func end(
    unsentBytes: (NIODeadline) -> Int = { _ in 0 }, wait: (NIODeadline) -> ConnectionTimeouts.Wait
  ) -> (action: String, at: NIODeadline) {
    var limits = HTTPServerLimits()
    limits.progressTimeout = .seconds(16)
    var now = Self.time(0)
    var timeouts = ConnectionTimeouts(limits, now: now)
    while true {
      let action = timeouts.check(wait(now), now: now) { unsentBytes(now) }
      guard case .checkAgain(let next) = action else { return ("\(action)", now) }
      now = next
    }
  }

  @Test(arguments: [0, 7, 100] as [Int64])
  func aResponderIsCancelledOneTimeoutAfterItsLastProgress(seconds: Int64) {
    let end = end { .responder(lastProgress: min($0, Self.time(seconds))) }
    #expect(end == ("cancelResponder", Self.time(seconds + 16)))
  }

  @Test func aCancelledResponderThatGoesOnIsReplaced() {
    #expect(end { _ in .cancellation(since: Self.time(0)) } == ("replaceResponder", Self.time(3)))
  }

  @Test func aClientIsDisconnectedOneIdleTimeoutAfterTheCheckThatSawItsLastRead() {
    let end = end(
      unsentBytes: { -Int(min($0, Self.time(100)).uptimeNanoseconds) }, wait: { _ in .write })
    #expect(end == ("close", Self.time(112 + 120)))
  }

  @Test func anUploadMayPauseForTheIdleTimeout() {
    #expect(end { _ in .body } == ("failBodyRead", Self.time(120)))
  }
}
