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
    /// By ID and key. Two keys share an ID while Pods remain from before a semaphore was shared.
    var reports: [NamespacedKey: [NamespacedKey: KeyStatus]] = [:]
    /// The IDs of each key's objects.
    var ids: [NamespacedKey: [NamespacedKey]] = [:]
    var nextWriteAt: [NamespacedKey: Duration] = [:]
    /// Whether every key has had the time for its report.
    var mayDelete = false

    func wanted(_ id: NamespacedKey) -> KeyStatus? {
      reports[id]?.max {
        ($0.value.holders.count, "\($0.key)") < ($1.value.holders.count, "\($1.key)")
      }?.value
    }
  }

  private static let retryInterval = Duration.seconds(10)

  /// Every replica runs it, for the operator's page.
  let objects: Informer<KeyStatusResource.Object>
  private let resource: KeyStatusResource
  private let client: KubernetesClient
  private let queue: WorkQueue<NamespacedKey>
  private let time: any TimeSource
  private let logger: Logger
  /// Nil unless this replica is the leader.
  private let state = Mutex<State?>(nil)

  init(client: KubernetesClient, identity: HookIdentity, time: any TimeSource, logger: Logger) {
    resource = KeyStatusResource(of: identity)
    objects = Informer(
      client, resource.objects.all, time: time, logger: logger, decode: KeyStatusResource.decode)
    queue = WorkQueue(time: time, namespace: \.namespace)
    self.client = client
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
      for id in (state?.ids[key] ?? []) + next.keys
      where state != nil && state?.reports[id]?[key] != next[id] {
        state?.reports[id, default: [:]][key] = next[id]
        if state?.reports[id]?.isEmpty == true { state?.reports[id] = nil }
        queue.add(id)
      }
      state?.ids[key] = next.isEmpty ? nil : Array(next.keys)
    }
  }

  /// Makes `cache` lead, and publishes the reports until the task is cancelled.
  func lead(with cache: ClusterCache) async throws {
    state.withLock { $0 = State() }
    defer { state.withLock { $0 = nil } }
    try await withThrowingDiscardingTaskGroup { group in
      group.addTask { try await cache.lead() }
      group.addTask { try await self.queue.run(self.reconcile) }
      while !cache.isComplete { try await time.sleep(for: .seconds(1)) }
      try await time.sleep(for: StatusRule.interval * 2)
      state.withLock { $0?.mayDelete = true }
      for object in objects.all { queue.add(object.id) }
    }
  }

  private func object(_ id: NamespacedKey) -> KeyStatusResource.Object? {
    objects.objects(in: id.namespace)[id.key]
  }

  /// Writes an object if it differs from its report, and returns when to compare them again.
  @Sendable private func reconcile(_ id: NamespacedKey) async -> Duration? {
    let (wanted, nextWriteAt, mayDelete) = state.withLock {
      ($0?.wanted(id), $0?.nextWriteAt[id], $0?.mayDelete == true)
    }
    if let nextWriteAt, time.now < nextWriteAt { return nextWriteAt }
    state.withLock { $0?.nextWriteAt[id] = nil }
    let found = object(id)
    let differs = wanted == nil ? found != nil && mayDelete : found?.status != wanted
    guard differs, objects.isSynced else { return nil }
    guard objects.isCurrent else { return time.now + StatusRule.interval }
    var pause = StatusRule.interval
    do {
      try await resource.write(wanted, to: id, exists: found != nil, with: client)
    } catch {
      pause = Self.retryInterval
      logger.warning(
        "a report could not be written", metadata: ["name": "\(id)", "reason": "\(error)"])
    }
    state.withLock { [next = time.now + pause] in $0?.nextWriteAt[id] = next }
    return time.now + pause
  }
}
