import Coordination
import Core
import GrantFile
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// A sidecar's release gets no response, and reaches the store after the next sidecar has started.
@Suite(.timeLimit(.minutes(2))) struct LateReleaseTests {
  @Test(arguments: [true, false], [true, false])
  func itFreesNoLockThatIsInUse(wasTakenOver: Bool, reboots: Bool) async throws {
    let first = try await LockSidecarFixture.claimed(grace: .seconds(10))
    let token = first.configuration.token
    if !wasTakenOver { first.store.fail(.inspect) }
    try await first.run { group async throws in
      await first.time.settle()
      first.store.fail(.release)
      await group.triggerGracefulShutdown()
      await first.store.called(.release)
      await first.time.settle()
      first.time.advance(by: .seconds(10))
    }
    #expect(try await first.owner()?.record.token == token)
    let late = try #require(first.store.releases.current.first)
    first.store.recover()
    if reboots { first.supervisors.reboot() }

    let second = LockSidecarFixture(token: token, beside: first)
    try await second.whileRunning { () async throws in
      // Only after a reboot is a claim taken over whose release was requested.
      let takesOver = reboots && !wasTakenOver
      if !takesOver { await second.time.step() }
      try await second.sidecar.status.waitForGate()
      let isReleased = try await second.store.memory.release(
        LockSidecarFixture.key, token: late.token, podUID: late.podUID, deadline: .zero)
      #expect(!isReleased && second.supervisors.grant?.fencingToken == (takesOver ? 1 : 2))
      #expect(try await second.owner()?.record.holder?.podUID == LockSidecarFixture.uid)
    }
  }

  /// Two installations of the hook can give one Pod two sidecars with the same key.
  @Test func aSidecarLeavesTheLockOfAnotherSidecarInItsPodAlone() async throws {
    let first = try await LockSidecarFixture.claimed()
    let second = LockSidecarFixture(token: Token("other"), time: first.time, store: first.store)
    try await first.whileRunning { () async throws in
      await first.time.settle()
      try await second.whileRunning { () async throws in
        await first.time.settle(2)
        #expect(!second.isHeld)
      }
      #expect(try await first.owner()?.record.token == first.configuration.token)
    }
  }
}
