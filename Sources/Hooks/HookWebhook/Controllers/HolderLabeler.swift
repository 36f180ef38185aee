import HookStatus
import Coordination
import Core
import CoreMetrics
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Keeps the holder label on exactly those `standby: ready` Pods that hold their lock or a permit,
/// so that a Service can select them.
///
/// A handover changes nothing in a standby's status. So this compares the labels with the watch of
/// the Leases, and polls the other stores. The label only routes traffic: mutual exclusion never
/// depends on it.
final class HolderLabeler: Sendable {
  /// The Pods of one key that have the label or may get it.
  struct Candidates: Sendable {
    var pods: [ManagedPod] = []
    /// Whether a Pod is terminating or has changed recently, which makes a handover likely.
    var isChanging = false
  }

  private struct KeyState {
    /// When to read the key again; `nil` while it is being reconciled.
    var dueAt: Duration? = .zero
    /// The UIDs of Pods that may have the label although the watch does not show it yet.
    var labeled: Set<String> = []
  }

  static let interval = Duration.milliseconds(200)
  /// The maximum number of changing keys, and of other keys, that are read per interval. Further
  /// keys take turns.
  static let batchSize = 25
  private static let maximumKeysInFlight = 4 * batchSize
  /// Slows down the polling of large semaphores, because each read returns all permits.
  private static let delayPerPod = Duration.milliseconds(2)
  static let retryInterval = Duration.seconds(1)
  private static let storeTimeout = Duration.seconds(2)

  private let store: HookStore
  private let setLabel: @Sendable (PodReference, _ isHolder: Bool) async throws -> Void
  private let metrics: ReaperMetrics
  private let time: any TimeSource
  private let logger: Logger
  private let keys = Mutex<[NamespacedKey: KeyState]>([:])

  /// - Parameter setLabel: Adds or removes the label.
  init(
    _ store: HookStore, metrics: ReaperMetrics, time: any TimeSource, logger: Logger,
    setLabel: @escaping @Sendable (PodReference, _ isHolder: Bool) async throws -> Void
  ) {
    self.store = store
    self.setLabel = setLabel
    self.metrics = metrics
    self.time = time
    self.logger = logger
  }

  /// Runs until the task is cancelled. A slow key does not delay the others.
  func run(candidates: @Sendable () -> [NamespacedKey: Candidates]) async throws {
    try await withThrowingDiscardingTaskGroup { group in
      while true {
        for (key, pods) in takeDue(from: candidates()) {
          group.addTask { await self.reconcile(key, pods) }
        }
        try await time.sleep(for: Self.interval)
      }
    }
  }

  /// Returns the keys that have waited longest. Each must be passed to `reconcile(_:_:)`.
  func takeDue(
    from candidates: [NamespacedKey: Candidates]
  ) -> [(key: NamespacedKey, pods: [ManagedPod])] {
    let now = time.now
    return keys.withLock { keys in
      keys = keys.filter { candidates[$0.key] != nil || $0.value.dueAt == nil }
      let unsettled = candidates.filter {
        !isSettled($0, $1.pods, labeled: keys[$0]?.labeled ?? [])
      }
      let due = unsettled.compactMap { key, candidates in
        keys[key, default: KeyState()].dueAt.map { (key: key, candidates: candidates, at: $0) }
      }.filter { $0.at <= now }.sorted { $0.at < $1.at }
      let changing = due.filter(\.candidates.isChanging).prefix(Self.batchSize)
      let others = due.filter { !$0.candidates.isChanging }.prefix(Self.batchSize)
      let inFlight = keys.values.count { $0.dueAt == nil }
      let batch = (changing + others).prefix(Self.maximumKeysInFlight - inFlight)
      for entry in batch { keys[entry.key, default: KeyState()].dueAt = nil }
      return batch.map { ($0.key, $0.candidates.pods) }
    }
  }

  /// Whether the watch of the Leases shows that no label needs to change.
  private func isSettled(_ key: NamespacedKey, _ pods: [ManagedPod], labeled: Set<String>) -> Bool {
    guard let holders = store.watchedHolders(key) else { return false }
    return pods.allSatisfy { pod in
      let uid = pod.reference.uid
      let isHolder = pod.isStandbyReady && holders.contains { $0.podUID == uid }
      return isHolder ? pod.hasHolderLabel : !pod.hasHolderLabel && !labeled.contains(uid)
    }
  }

  /// Reads the holders of one key and corrects its Pods' labels.
  func reconcile(_ key: NamespacedKey, _ pods: [ManagedPod]) async {
    var labeled = keys.withLock { $0[key]?.labeled ?? [] }.intersection(pods.map(\.reference.uid))
    var delay = Self.retryInterval
    do {
      let holders = try await holderUIDs(of: key)
      try await relabel(pods, holders: holders, labeled: &labeled)
      delay = Self.delayPerPod * pods.count
    } catch let error as StoreError {
      // The labels stay as they are. `StoreMonitor` reports the outage.
      logger.debug("could not read the holders", metadata: ["key": "\(key)", "reason": "\(error)"])
    } catch {
      guard !Task.isCancelled else { return }
      metrics.labelFailures.increment()
      logger.warning(
        "could not update the holder label", metadata: ["key": "\(key)", "reason": "\(error)"])
    }
    let state = KeyState(dueAt: time.now + delay, labeled: labeled)
    keys.withLock { $0[key] = state }
  }

  /// Removes labels before it adds any, so that a Service never selects a former holder together
  /// with its successor.
  private func relabel(
    _ pods: [ManagedPod], holders: Set<String>, labeled: inout Set<String>
  ) async throws {
    func isHolder(_ pod: ManagedPod) -> Bool {
      pod.isStandbyReady && holders.contains(pod.reference.uid)
    }
    for pod in pods where !isHolder(pod) {
      guard pod.hasHolderLabel || labeled.contains(pod.reference.uid) else { continue }
      try await setLabel(pod.reference, false)
      labeled.remove(pod.reference.uid)
    }
    for pod in pods where isHolder(pod) && !pod.hasHolderLabel {
      // Recorded first, because a request that fails may still take effect.
      labeled.insert(pod.reference.uid)
      try await setLabel(pod.reference, true)
      logger.info(
        "labeled the holder", metadata: ["key": "\(pod.key)", "pod": "\(pod.reference.name)"])
    }
  }

  /// A claim that no sidecar has taken over has no UID, so its Pod is not a holder yet.
  private func holderUIDs(of key: NamespacedKey) async throws(StoreError) -> Set<String> {
    let deadline = time.now + Self.storeTimeout
    switch store {
    case .locks(let locks):
      let holder = try await locks.recentHolder(key, deadline: deadline)
      return Set([holder?.podUID].compactMap(\.self))
    case .semaphores(let permits, _, _):
      return Set(try await permits.recentHolders(key, deadline: deadline).compactMap(\.podUID))
    }
  }
}
