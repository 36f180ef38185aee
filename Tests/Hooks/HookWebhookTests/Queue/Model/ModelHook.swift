import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import Testing
import TestSupport

@testable import HookStatus
@testable import HookTestSupport
@testable import HookController
@testable import HookFacts

/// One webhook of a ``ModelCluster``: its real cache and rules, and a real store in memory.
final class ModelHook {
  let identity: HookIdentity
  let store: any KeyStore
  var state = ClusterState()
  var leader = ModelLeader()
  var gauges: [String: Int] = [:]
  /// Whether a lookup has ended since the last view.
  var hasAnswers = false
  /// The objects whose last version the cache lacks.
  var changed: [String] = []
  private(set) var limit: Int
  private let locks: MemoryLockStore
  private let permits: MemorySemaphoreStore
  private var cachedJobs: [String: QueueEntry] = [:]
  private var cachedPods: [String: ClusterState.WatchedPod] = [:]

  /// - Parameter limit: Nil for a lock.
  init(limit: Int?, time: ManualTime) throws {
    self.limit = limit ?? 1
    identity = limit == nil ? .exactlyOne(variant: nil) : .atLeastSemaphore(variant: nil)
    locks = MemoryLockStore(time: time)
    permits = MemorySemaphoreStore(staleAfter: .seconds(100_000), time: time)
    store = limit == nil ? Locks(locks, time: time) : Semaphores(permits, time: time)
    let urgent = #"{"metadata": {"name": "urgent"}, "value": 10}"#
    state.apply(
      .updated(try PriorityClass(JSONDocument(parsing: Array(urgent.utf8)).root), old: nil))
    state.setLeader(since: time.now)
  }

  /// Sets an administrator's limit, which the namespace `lab` shares.
  func setLimit(_ new: Int) {
    limit = new
    let key = ModelCluster.key
    let alias = NamespacedKey(namespace: "lab", key: key.key)
    state.setLimits(KeyLimits(lengths: [key: new], aliases: [alias: key]))
    leader.dueAt = .zero
  }

  func read(_ time: ManualTime) async throws -> KeyRecord {
    try await store.read(ModelCluster.key, .current, deadline: time.now)
  }

  // MARK: The webhook

  /// Applies the rules until they rest.
  func reconcile(in cluster: ModelCluster) async throws {
    for _ in 1...100 {
      // Every replica watches, also while none leads.
      let hasNews = try updateCache(from: cluster)
      guard hasNews || leader.dueAt.map({ $0 <= cluster.time.now }) == true,
        cluster.now >= cluster.electedAt
      else { return }
      var view = state.takeView(
        of: ModelCluster.key, resource: store.resource, nodeCount: 2, now: cluster.time.now)
      view.leaderSince = cluster.time.now - .seconds(cluster.now - cluster.electedAt)
      view.unixMilliseconds = cluster.time.unixMilliseconds + Int(cluster.clockSkew * 1000)
      view.pods.sort { $0.reference.name < $1.reference.name }
      if !cluster.isNodeReady { view.unreadyNodes = ["node"] }
      var next = leader
      try await next.reconcile(view, of: self, in: cluster)
      leader = next
    }
    cluster.checker.fail("the rules never rest")
  }

  private func updateCache(from cluster: ModelCluster) throws -> Bool {
    // A watch reports new objects in their order.
    let count = changed.prefix { _ in !cluster.happens(cluster.staleness) }.count
    for name in changed.prefix(count) {
      if let job = cluster.jobs.first(where: { $0.name == name }), job.state != nil {
        let annotations = cluster.annotations(job.hooks, job.length, job.startTimeout)
        let node = try JSONDocument(parsing: job.json(annotations: annotations).encoded).root
        if let entry = try QueueEntry(node, kind: .job, of: identity) {
          cachedJobs[name] = entry
          state.apply(.updated(entry, old: nil), isWatched: true)
          continue
        }
      } else if let pod = cluster.pods.first(where: { $0.name == name }) {
        let annotations = cluster.annotations(pod.hooks, pod.job?.length, pod.startTimeout)
        let node = try JSONDocument(parsing: pod.json(annotations: annotations).encoded).root
        guard let managed = try ManagedPod(KubernetesPod(node), of: identity) else { continue }
        let isQueued = pod.metadata.labels[identity.queueLabel] != nil
        let watched = ClusterState.WatchedPod(
          managed, entry: isQueued ? try QueueEntry(node, kind: .pod, of: identity) : nil)
        cachedPods[name] = watched
        state.apply(.updated(watched, old: nil), isWatched: true, now: cluster.time.now)
        continue
      }
      if let job = cachedJobs.removeValue(forKey: name) {
        state.apply(.deleted(job), isWatched: true)
      }
      if let pod = cachedPods.removeValue(forKey: name) {
        state.apply(.deleted(pod), isWatched: true, now: cluster.time.now)
      }
    }
    changed.removeFirst(count)
    return count > 0
  }

  // MARK: The sidecar

  /// Asks once for the lock or a permit, from the Pod's place in the wait queue.
  func acquire(for pod: ModelPod, ignoresArrivals: Bool) async throws {
    let key = ModelCluster.key
    var holder = Holder(pod: pod.name, podUID: pod.name, since: 0)
    holder.claimID = pod.name
    holder.setNamespace(pod.namespace, for: key)
    let waiter = Waiter(id: pod.name, arrival: ignoresArrivals ? nil : pod[self].arrival)
    switch store.resource {
    case .lock:
      let ttl = Duration.seconds(100_000)
      switch try await locks.acquire(key, as: holder, ttl: ttl, waiter: waiter, deadline: .zero) {
      case .granted(let grant): pod[self].token = grant.token
      case .taken(let owner): pod[self].arrival = owner.position?.arrival
      case .outdated: Issue.record("a Pod without data is outdated")
      }
    case .permit:
      let (position, counts) = try await permits.joinWaitQueue(
        key, waiter, as: holder, deadline: .zero)
      pod[self].arrival = position.arrival
      guard limit - counts.inFlight > position.ahead else { return }
      _ = try await permits.reconcile(key, length: limit, deadline: .zero)
      pod[self].token = try await permits.acquire(
        key, length: limit, ahead: position.ahead, as: holder, lifetime: permits.staleAfter,
        deadline: .zero)
    }
    if pod[self].token != nil { pod[self].arrival = nil }
  }

  /// Leaves the wait queue, and releases.
  func release(for pod: ModelPod) async throws {
    let key = ModelCluster.key
    if exchange(&pod[self].arrival, with: nil) != nil {
      try await store.leaveWaitQueue(key, Waiter(id: pod.name), deadline: .zero)
    }
    guard let token = exchange(&pod[self].token, with: nil) else { return }
    _ = try await store.release(key, token: token, podUID: pod.name, deadline: .zero)
  }
}
