import Coordination
import Core
import HookStatus
import JSON
import Kubernetes
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite("Reaper: notices for Pods without a kubelet")
struct StrandedPodMonitorTests {
  private let time = ManualTime()
  private let store: ScriptedStore
  private let isGone = Observed(true)
  private let orphans = Observed<[String]>([])
  private let monitor: StrandedPodMonitor

  init() async throws {
    store = ScriptedStore(time: time)
    monitor = StrandedPodMonitor(
      .locks(store),
      effects: .init(
        isGone: { [isGone] _ in isGone.current }, didDelete: { _ in },
        orphan: { [orphans] pod in orphans.update { $0.append(pod.reference.name) } }), time: time,
      logger: Logger(label: "test"))
    _ = try await store.acquire(
      Example.key, as: Holder(pod: "app-0", podUID: "uid-app-0", since: 0), ttl: .seconds(100),
      deadline: .zero)
  }

  private func pod(isBeingDeleted: Bool = false) throws -> ManagedPod {
    try WatchedPods.managed(
      WatchedPods.pod(isBeingDeleted: isBeingDeleted) {
        $0["metadata"]?["ownerReferences"] = [["kind": "ReplicaSet", "controller": true]]
        $0["spec"]?["volumes"] = [["persistentVolumeClaim": ["claimName": "data"]]]
      })
  }

  private func notices(after seconds: Int, _ pods: [ManagedPod]) async throws -> [Notice.Kind] {
    time.advance(by: .seconds(seconds))
    await monitor.check(pods)
    var kinds: [Notice.Kind] = []
    for kind in [Notice.Kind.stranded, .overdue] {
      let notice = Notice(kind, key: Example.key, podUID: "uid-app-0")
      if try await LockNoticeBoard(store).isPosted(notice, deadline: .zero) { kinds.append(kind) }
    }
    return kinds
  }

  private func setNode(isUnreachable: Bool) {
    monitor.apply(.upserted(KubernetesNode(name: "node-1", isUnreachable: isUnreachable)))
  }

  @Test func aHolderIsStrandedOnlyWhileItsNodeIsNotReady() async throws {
    #expect(try await notices(after: 0, [pod()]) == [])
    setNode(isUnreachable: true)
    #expect(try await notices(after: 0, [pod()]) == [.stranded])
    #expect(try await notices(after: 19, [pod()]) == [.stranded])
    #expect(try await notices(after: 2, [pod()]) == [.stranded])
    setNode(isUnreachable: false)
    #expect(try await notices(after: 20, [pod()]) == [])
  }

  @Test func aDeletedPodIsOverdueAfterItsGracePeriodAndAMargin() async throws {
    let deleted = try pod(isBeingDeleted: true)
    #expect(try await notices(after: 0, [deleted]) == [])
    #expect(try await notices(after: 34, [deleted]) == [])
    #expect(try await notices(after: 1, [deleted]) == [.overdue])
  }

  @Test(arguments: [true, false])
  func aPodThatLeavesTheWatchIsOverdueOnlyIfItIsGone(isGone: Bool) async throws {
    self.isGone.update { $0 = isGone }
    #expect(try await notices(after: 0, [pod()]) == [])
    #expect(try await notices(after: 0, []) == [])
    #expect(try await notices(after: 5, []) == (isGone ? [.overdue] : []))
  }

  @Test(arguments: [("own", true, true), ("own", false, false), ("another", true, false)])
  func aPodThatNoWatchHasShownIsOverdueIfItIsOwnAndGone(
    issuer: String, isGone: Bool, isOverdue: Bool
  ) async throws {
    self.isGone.update { $0 = isGone }
    let key = NamespacedKey(namespace: "team", key: "unseen")
    let names = ["holder", "waiter"]
    for name in names {
      var holder = Holder(pod: name, podUID: name, since: 0)
      holder.issuer = issuer
      _ = try await store.acquire(
        key, as: holder, ttl: .seconds(100), waiter: Waiter(id: name), deadline: .zero)
    }
    await monitor.notifyUnseenPods(of: "own", in: [key])
    for name in names {
      let notice = Notice(.overdue, key: key, podUID: name)
      #expect(try await LockNoticeBoard(store).isPosted(notice, deadline: .zero) == isOverdue)
    }
  }

  @Test func aNamespaceWithManyKeysDoesNotDelayTheSearchInAnother() async throws {
    let keys = (0..<100).map { NamespacedKey(namespace: $0 == 0 ? "small" : "big", key: "\($0)") }
    for key in keys {
      var holder = Holder(pod: key.key, podUID: key.key, since: 0)
      holder.issuer = "own"
      _ = try await store.acquire(key, as: holder, ttl: .seconds(100), deadline: .zero)
    }
    await monitor.notifyUnseenPods(of: "own", in: Set(keys))
    var notified: [String: Int] = [:]
    for key in keys
    where try await LockNoticeBoard(store)
      .isPosted(Notice(.overdue, key: key, podUID: key.key), deadline: .zero)
    {
      notified[key.namespace, default: 0] += 1
    }
    #expect(notified == ["small": 1, "big": 20])
  }

  @Test func aTerminatingPodLeavesItsReplicaSetOnlyOnceItsLockHasExpired() async throws {
    setNode(isUnreachable: true)
    _ = try await notices(after: 95, [pod(isBeingDeleted: true)])
    #expect(orphans.current == [])
    _ = try await notices(after: 5, [pod()])
    #expect(orphans.current == [])
    _ = try await notices(after: 10, [pod(isBeingDeleted: true)])
    #expect(orphans.current == ["app-0"])
  }
}
