import Coordination
import Core
import Glibc
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

/// The start marker that a sidecar leaves for its replacement.
@Suite(.timeLimit(.minutes(2))) struct StartMarkerTests {
  @Test func existsWhileTheApplicationMayRun() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(60), margin: .seconds(5))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      let opened = try #require(fixture.marker.read())
      #expect(opened > fixture.time.now + .seconds(50))
      if let alarm = fixture.time.nextAlarm { fixture.time.advance(to: alarm) }
      await fixture.time.settle()
      #expect(try #require(fixture.marker.read()) > opened)
      await group.triggerGracefulShutdown()
    }
    // The marker is expired but not erased, because the application may still be running.
    #expect(fixture.marker.read() == fixture.time.now)
  }

  @Test func noMarkerIfTheApplicationNeverStarted() async throws {
    let fixture = LockSidecarFixture()
    try await fixture.occupy()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    #expect(fixture.marker.read() == nil)
  }

  @Test func withoutTheStoreItFencesWhenThePreviousLeaseEnds() async throws {
    let fixture = LockSidecarFixture()
    let giveUpAt = fixture.time.now + .seconds(7)
    fixture.marker.write(giveUpAt: giveUpAt)
    fixture.store.fail(.inspect, .extend, .acquire)
    let ending = try await fixture.run { _ async throws in
      repeat {
        await fixture.time.settle()
        #expect(fixture.exits.codes.isEmpty)
        guard let alarm = fixture.time.nextAlarm else { break }
        #expect(alarm <= giveUpAt)
        fixture.time.advance(to: alarm)
      } while fixture.time.now < giveUpAt
    }
    #expect(ending == .exited(42))
    #expect(fixture.exits.codes == [42])
    #expect(fixture.marker.read() == nil)
  }

  @Test func withoutAMarkerItWaitsForTheStoreIndefinitely() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.store.fail(.inspect)
    let ending = try await fixture.run { group async throws in
      for _ in 0..<100 {
        await fixture.time.settle()
        fixture.time.advance(by: .seconds(1))
      }
      fixture.store.recover()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    #expect(fixture.exits.codes.isEmpty)
  }

  @Test func abortFencesAndDoesNotRelease() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.sidecar.abort("probes", CancellationError())
      #expect(fixture.exits.codes == [42])
      #expect(!fixture.isHeld && fixture.marker.read() == nil)
      #expect(try await fixture.owner() != nil)
      #expect(!fixture.store.calls.contains(.release))
      await group.triggerGracefulShutdown()
    }
  }

  @Test func fileKeepsTheInstantAcrossProcesses() {
    let time = ManualTime(.seconds(5))
    let name = "hippocampus-test-\(UInt64.random(in: 0 ... .max))"
    let marker = SharedMemoryMarker(directory: "/dev/shm", name: name, time: time)
    defer { marker.erase() }
    #expect(marker.read() == nil)
    for seconds in [30, 8, 3600] {
      let start = ContinuousClock.now
      marker.write(giveUpAt: .seconds(5 + seconds))
      // Each process has its own clock origin, and some time passes between the write and the read.
      let other = SharedMemoryMarker(
        directory: "/dev/shm", name: name, time: ManualTime(.seconds(1_000_000)))
      let left = (other.read() ?? .zero) - .seconds(1_000_000)
      let elapsed = ContinuousClock.now - start
      // The file may round the time down.
      #expect(left <= .seconds(seconds) && left >= .seconds(seconds - 1) - elapsed)
    }
    marker.erase()
    #expect(marker.read() == nil)
  }

  @Test func corruptFileCountsAsExpired() {
    let time = ManualTime(.seconds(5))
    let name = "hippocampus-test-\(UInt64.random(in: 0 ... .max))"
    let file = open("/dev/shm/\(name)", O_WRONLY | O_CREAT, 0o600)
    _ = pwrite(file, "x", 1, 0)
    close(file)
    let marker = SharedMemoryMarker(directory: "/dev/shm", name: name, time: time)
    #expect(marker.read() == time.now)
    marker.erase()
  }
}
