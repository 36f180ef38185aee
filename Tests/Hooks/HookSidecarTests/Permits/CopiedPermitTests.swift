import Coordination
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// A copied Pod has a token that is bound to another Pod.
@Suite(.timeLimit(.minutes(2))) struct CopiedPermitTests {
  private func expectUntouched(_ original: PermitSidecarFixture) async throws {
    #expect(original.isReady)
    let own = try await original.own()
    #expect(own.map(\.token) == [original.configuration.token])
    #expect(
      own.first?.holder?.pod == "app-0" && own.first?.holder?.since == LockSidecarFixture.today - 5)
  }

  @Test func withoutAFreePermitItWaitsAndTouchesNothing() async throws {
    let original = try await PermitSidecarFixture.claimed(length: 1)
    let copy = PermitSidecarFixture(
      token: original.configuration.token, length: 1, uid: "uid-copy", beside: original)
    try await original.whileRunning { () async throws in
      await original.time.settle()
      try await copy.whileRunning { () async throws in
        await original.time.settle(2)
        #expect(!copy.isHeld && !copy.sidecar.status.isGateOpen)
      }
      try await expectUntouched(original)
    }
    #expect(try await original.queue.numbers().inFlight == 0)
  }

  @Test func withAFreePermitItHasOneOfItsOwn() async throws {
    let original = try await PermitSidecarFixture.claimed(length: 2)
    let copy = PermitSidecarFixture(
      token: original.configuration.token, length: 2, uid: "uid-copy", beside: original)
    try await original.whileRunning { () async throws in
      await original.time.settle()
      try await copy.whileRunning { () async throws in
        await original.time.settle(2)
        #expect(copy.isReady)
        #expect(try await copy.own().map(\.token) != [original.configuration.token])
        try await expectUntouched(original)
      }
      #expect(try await copy.own() == [])
      try await expectUntouched(original)
    }
    let numbers = try await original.queue.numbers()
    #expect(numbers.inFlight == 0 && numbers.free == 2)
  }

  /// If the original's sidecar has not started yet, the copy can take over the claim.
  @Test func theFirstSidecarBindsTheClaimAndTheSecondGetsAnother() async throws {
    let first = try await PermitSidecarFixture.claimed(length: 2)
    let second = PermitSidecarFixture(
      token: first.configuration.token, length: 2, uid: "uid-copy", beside: first)
    try await second.whileRunning { () async throws in
      await first.time.settle()
      #expect(try await second.own().map(\.token) == [first.configuration.token])
      try await first.whileRunning { () async throws in
        await first.time.settle(2)
        #expect(first.isReady && second.isReady)
        #expect(try await first.own().count == 1)
      }
      #expect(try await second.own().map(\.token) == [first.configuration.token])
    }
  }
}
