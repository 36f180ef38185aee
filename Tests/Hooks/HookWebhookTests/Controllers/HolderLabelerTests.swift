import Coordination
import Core
import HookStatus
import Kubernetes
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite("Reaper: holder label")
struct HolderLabelerTests {
  private let time = ManualTime()
  private let store: ScriptedStore
  /// `+name` and `-name`, in the order of the requests.
  private let requests = Observed<[String]>([])
  private let failing = Observed<Set<String>>([])
  private let key = Example.key

  init() { store = ScriptedStore(time: time) }

  private func makeLabeler(_ store: HookStore? = nil) -> HolderLabeler {
    HolderLabeler(
      store ?? .locks(self.store), metrics: ReaperMetrics(), time: time,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    ) { [requests, failing] pod, isHolder in
      let request = (isHolder ? "+" : "-") + pod.name
      requests.update { $0.append(request) }
      if failing.current.contains(request) { throw KubernetesError(.unreachable, "timeout") }
    }
  }

  private func standby(_ name: String, isLabeled: Bool = false) throws -> ManagedPod {
    try WatchedPods.managed(WatchedPods.pod(name, standby: "ready", isLabeled: isLabeled))
  }

  /// Lets the current lock expire, and gives the lock to this Pod.
  private func handOver(to name: String, isBound: Bool = true) async throws {
    time.advance(by: .seconds(120))
    let holder = Holder(pod: name, podUID: isBound ? "uid-\(name)" : nil, since: 0)
    _ = try await store.memory.acquire(key, as: holder, ttl: .seconds(60), deadline: .zero)
  }

  @Test("The former holder loses the label before its successor gets it")
  func handover() async throws {
    let labeler = makeLabeler()
    let pods = [try standby("b"), try standby("a", isLabeled: true), try standby("c")]
    try await handOver(to: "a")
    await labeler.reconcile(key, pods)
    #expect(requests.current == [])
    try await handOver(to: "b")
    await labeler.reconcile(key, pods)
    #expect(requests.current == ["-a", "+b"])
  }

  @Test("A label that the watch does not show yet is removed too", arguments: [false, true])
  func laggingWatch(isResponseLost: Bool) async throws {
    let labeler = makeLabeler()
    let pods = [try standby("a"), try standby("b")]
    if isResponseLost { failing.update { $0 = ["+a"] } }
    for name in ["a", "b"] {
      try await handOver(to: name)
      await labeler.reconcile(key, pods)
    }
    #expect(requests.current == ["+a", "-a", "+b"])
  }

  @Test("No label is added while the old one cannot be removed, and the retry is delayed")
  func failedRemoval() async throws {
    let labeler = makeLabeler()
    let pods = [try standby("a", isLabeled: true), try standby("b")]
    failing.update { $0 = ["-a"] }
    try await handOver(to: "b")
    await labeler.reconcile(key, pods)
    #expect(requests.current == ["-a"])
    time.advance(by: HolderLabeler.interval)
    #expect(labeler.takeDue(from: [key: .init(pods: pods)]).isEmpty)
    time.advance(by: HolderLabeler.retryInterval)
    #expect(labeler.takeDue(from: [key: .init(pods: pods)]).count == 1)
  }

  @Test("Nothing changes while the store is unavailable, but a free lock has no holder")
  func unavailableStore() async throws {
    let labeler = makeLabeler()
    let pods = [try standby("a", isLabeled: true)]
    store.script.fail([.inspect])
    await labeler.reconcile(key, pods)
    #expect(requests.current == [])
    store.script.recover()
    await labeler.reconcile(key, pods)
    #expect(requests.current == ["-a"])
  }

  @Test("Neither a pending claim nor a holder without `standby: ready` has the label")
  func ineligible() async throws {
    let labeler = makeLabeler()
    try await handOver(to: "a", isBound: false)
    await labeler.reconcile(key, [try standby("a")])
    try await handOver(to: "a")
    await labeler.reconcile(
      key, [try WatchedPods.managed(WatchedPods.pod("a", isLabeled: true))])
    #expect(requests.current == ["-a"])
  }

  @Test("Every holder of a permit gets the label")
  func permits() async throws {
    let permits = MemorySemaphoreStore(staleAfter: .seconds(120), time: time)
    _ = try await permits.reconcile(key, length: 2, deadline: .zero)
    for name in ["a", "c"] {
      _ = try await permits.pop(
        key, length: 2, ahead: nil, as: Holder(pod: name, podUID: "uid-\(name)", since: 0),
        lifetime: .seconds(60), deadline: .zero)
    }
    await makeLabeler(.semaphores(permits, locks: store, history: PermitHistory()))
      .reconcile(key, [try standby("a"), try standby("b", isLabeled: true), try standby("c")])
    #expect(requests.current == ["-b", "+a", "+c"])
  }

  @Test("Many keys take turns, and a changing key is read in every interval")
  func manyKeys() async throws {
    let labeler = makeLabeler()
    var candidates = [key: HolderLabeler.Candidates(isChanging: true)]
    for number in 0..<10 * HolderLabeler.batchSize {
      candidates[NamespacedKey(namespace: "demo", key: "quiet-\(number)")] = .init()
    }
    var seen: Set<NamespacedKey> = []
    for _ in 0..<10 {
      let batch = labeler.takeDue(from: candidates).map(\.key)
      #expect(batch.count == HolderLabeler.batchSize + 1 && batch.contains(key))
      seen.formUnion(batch)
      for key in batch { await labeler.reconcile(key, []) }
      time.advance(by: HolderLabeler.interval)
    }
    #expect(seen == Set(candidates.keys))
    // Requests that hang are neither repeated nor joined by ever more.
    let hanging = (0..<10).flatMap { _ in labeler.takeDue(from: candidates).map(\.key) }
    #expect(hanging.count == 4 * HolderLabeler.batchSize && Set(hanging).count == hanging.count)
  }
}
