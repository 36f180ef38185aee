import Core
import HookStatus
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Keeps the `Lock` or `Semaphore` objects equal to the reports of ``StatusRule``, beside the rules.
///
/// It writes nothing while their definition is absent. An object's ID is its namespace and name.
final class StatusPublisher: Sendable {
  private struct State {
    let leaderSince: Duration
    /// By ID and key, and empty for an object that must go. Two keys share an ID while Pods remain from before a
    /// semaphore was shared.
    var reports: [NamespacedKey: [NamespacedKey: KeyStatus]] = [:]
    /// The IDs of each key's objects.
    var ids: [NamespacedKey: Set<NamespacedKey>] = [:]
    var nextWriteAt: [NamespacedKey: Duration] = [:]
    var schedules: [NamespacedKey: WriteSchedule] = [:]

    func wanted(_ id: NamespacedKey) -> KeyStatus? {
      reports[id]?.max {
        ($0.value.holders.count, "\($0.key)") < ($1.value.holders.count, "\($1.key)")
      }?.value
    }

    /// Returns when to write or delete an object, or nil if it needs no change.
    mutating func dueTime(of id: NamespacedKey, over stored: KeyStatus?, now: Duration) -> Duration?
    {
      guard let wanted = wanted(id) else {
        schedules[id] = nil
        return now
      }
      return schedules[id, default: WriteSchedule(leaderSince: leaderSince)]
        .dueTime(of: wanted, over: stored, now: now)
    }
  }

  private static let retryInterval = Duration.seconds(10)

  /// Every replica runs it, for the operator's page.
  let objects: Informer<KeyStatusResource.Object>
  private let cache: ClusterCache
  private let resource: KeyStatusResource
  private let client: KubernetesClient
  private let queue: WorkQueue<NamespacedKey>
  private let time: any TimeSource
  private let logger: Logger
  /// Nil unless this replica is the leader.
  private let state = Mutex<State?>(nil)

  init(
    client: KubernetesClient, cache: ClusterCache, identity: HookIdentity, time: any TimeSource,
    logger: Logger
  ) {
    resource = KeyStatusResource(of: identity)
    objects = Informer(
      client, resource.objects.all, time: time, logger: logger, decode: KeyStatusResource.decode)
    queue = WorkQueue(time: time, namespace: \.namespace)
    self.client = client
    self.cache = cache
    self.time = time
    self.logger = logger
    objects.subscribe { [weak self] change in
      guard let self, state.withLock({ $0 != nil }) else { return }
      switch change {
      case .updated(let object, _), .deleted(let object): queue.add(object.id)
      case .listed: state.withLock { $0.map { Array($0.reports.keys) } }?.forEach(queue.add)
      }
    }
  }

  /// Replaces the reports of a key, which has one for each namespace that uses it.
  func set(_ reports: [String: KeyStatus], of key: NamespacedKey) {
    let name = resource.name(of: key.key)
    var next: [NamespacedKey: KeyStatus] = [:]
    for (namespace, var report) in reports {
      let id = NamespacedKey(namespace: namespace, key: name)
      let earlier = state.withLock { $0?.reports[id]?[key] } ?? object(id)?.status
      report.complete(after: earlier, now: RFC3339Timestamp.text(seconds: time.unixSeconds))
      next[id] = report
    }
    state.withLock { state in
      guard let earlier = state.map({ $0.ids[key] ?? [] }) else { return }
      for id in earlier.union(next.keys)
      where next[id] == nil || state?.reports[id]?[key] != next[id] {
        state?.reports[id, default: [:]][key] = next[id]
        queue.add(id)
      }
      state?.ids[key] = next.isEmpty ? nil : Set(next.keys)
    }
  }

  /// Makes the cache lead, and publishes the reports until the task is cancelled.
  func lead() async throws {
    state.withLock { [now = time.now] in $0 = State(leaderSince: now) }
    defer { state.withLock { $0 = nil } }
    for object in objects.all { queue.add(object.id) }
    async let _ = queue.run(reconcile)
    try await cache.lead()
  }

  private func object(_ id: NamespacedKey) -> KeyStatusResource.Object? {
    objects.objects(in: id.namespace)[id.key]
  }

  /// Writes an object if it differs from its report, and returns when to compare them again.
  @Sendable private func reconcile(_ id: NamespacedKey) async -> Duration? {
    let nextWriteAt = state.withLock { $0?.nextWriteAt[id] }
    if let nextWriteAt, time.now < nextWriteAt { return nextWriteAt }
    let found = object(id)
    let (wanted, isReported) = state.withLock { state in
      state?.nextWriteAt[id] = nil
      if found == nil, state?.reports[id]?.isEmpty == true {
        state?.reports[id] = nil
        state?.schedules[id] = nil
      }
      return (state?.wanted(id), state?.reports[id] != nil)
    }
    guard isReported else {
      guard let found else { return nil }
      // Only a report deletes an object, so a slow leader deletes none that is still wanted.
      let name =
        (found.status?.key).flatMap { resource.name(of: $0) == id.key ? $0 : nil } ?? id.key
      let key = cache.resolve(name, in: id.namespace)
      state.withLock { _ = $0?.ids[key, default: []].insert(id) }
      cache.mark(key)
      return time.now + StatusRule.interval
    }
    let now = time.now
    guard objects.isSynced,
      let dueAt = state.withLock({ $0?.dueTime(of: id, over: found?.status, now: now) })
    else { return nil }
    if now < dueAt { return dueAt }
    guard objects.isCurrent else { return time.now + StatusRule.interval }
    var pause = StatusRule.interval
    do {
      try await resource.write(wanted, to: id, with: client)
    } catch {
      pause = Self.retryInterval
      logger.warning(
        "a report could not be written", metadata: ["name": "\(id)", "reason": "\(error)"])
    }
    state.withLock { [next = time.now + pause] in $0?.nextWriteAt[id] = next }
    return time.now + pause
  }
}
