import HookStatus
import Coordination
import Core
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite("Reaper: releasing for stopped Pods")
struct HookStoreReleaseTests {
  private let time = ManualTime()
  private let key = Example.key
  private var deadline: Duration { time.now + .seconds(3) }

  private func holder(_ name: String, isBound: Bool) -> Holder {
    Holder(pod: name, podUID: isBound ? "uid-\(name)" : nil, since: 0)
  }

  private func semaphores(_ permits: any SemaphoreStore) -> HookStore {
    .semaphores(permits, locks: MemoryLockStore(time: time), history: PermitHistory())
  }

  @Test("A lock is freed for its Pod, bound or claimed, and for no other")
  func locks() async throws {
    for isBound in [true, false] {
      let store = MemoryLockStore(time: time)
      let result = try await store.acquire(
        key, as: holder("a", isBound: isBound), ttl: .seconds(60), deadline: deadline)
      guard case .granted(let grant) = result else { throw NotGranted() }
      let mine = try WatchedPods.managed(try WatchedPods.stopped("a", claim: grant.token))
      // A copy of the Pod has the same claim, but a bound lock belongs only to its UID.
      let copy = try WatchedPods.managed(try WatchedPods.stopped("b", claim: grant.token))
      let other = try WatchedPods.managed(try WatchedPods.stopped("c"))
      let releaser = HookStore.locks(store)
      let otherPods = isBound ? [copy, other] : [other]
      var released = try await releaser.release(key, heldBy: otherPods, deadline: deadline)
      #expect(released == [])
      released = try await releaser.release(key, heldBy: [other, mine], deadline: deadline)
      #expect(released == [mine])
      released = try await releaser.release(key, heldBy: [mine], deadline: deadline)
      #expect(released == [])
    }
  }

  @Test("A rejected Pod releases its claim, but not a lock that was taken over")
  func rejected() async throws {
    for isBound in [true, false] {
      let holder = holder("a", isBound: isBound)
      let locks = MemoryLockStore(time: time)
      let result = try await locks.acquire(key, as: holder, ttl: .seconds(60), deadline: deadline)
      guard case .granted(let grant) = result else { throw NotGranted() }
      var pod = try WatchedPods.managed(try WatchedPods.refused("a", claim: grant.token))
      var released = try await HookStore.locks(locks)
        .release(key, heldBy: [pod], deadline: deadline)
      #expect(released == (isBound ? [] : [pod]))

      let permits = MemorySemaphoreStore(time: time)
      _ = try await permits.reconcile(key, length: 1, deadline: deadline)
      let token = try await permits.pop(
        key, length: 1, ahead: nil, as: holder, lifetime: .seconds(60), deadline: deadline)
      pod = try WatchedPods.managed(
        try WatchedPods.refused("a", claim: try #require(token)))
      released = try await semaphores(permits)
        .release(key, heldBy: [pod], deadline: deadline)
      #expect(released == (isBound ? [] : [pod]))
    }
  }

  @Test("An unscheduled Pod releases only its claim, as it may have been scheduled since")
  func unscheduled() throws {
    let claim = Token("t")
    let pod = try WatchedPods.managed(try WatchedPods.unscheduled("a", claim: claim))
    #expect(pod.hasAbandoned(claim, holder("a", isBound: false)))
    #expect(!pod.hasAbandoned(claim, holder("a", isBound: true)))
  }

  @Test("Permits of several Pods are freed at once, those of others stay")
  func permits() async throws {
    let store = MemorySemaphoreStore(time: time)
    _ = try await store.reconcile(key, length: 4, deadline: deadline)
    var tokens: [Token] = []
    for (name, isBound) in [("a", true), ("b", false), ("c", true)] {
      let token = try await store.pop(
        key, length: 4, ahead: nil, as: holder(name, isBound: isBound), lifetime: .seconds(60),
        deadline: deadline)
      tokens.append(try #require(token))
    }
    let pods = try [("a", Token("x")), ("b", tokens[1])].map {
      try WatchedPods.managed(try WatchedPods.stopped($0, claim: $1))
    }
    let released = try await semaphores(store)
      .release(key, heldBy: pods, deadline: deadline)
    #expect(Set(released) == Set(pods))
    let left = try await store.permits(key, deadline: deadline)
    #expect(left.map(\.token) == [tokens[2]])
  }

  private struct NotGranted: Error {}
}
