import HookStatus
import Coordination
import Core
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Releases the locks or permits of stopped Pods in batches per key, and retries while the store is
/// unavailable.
final class ReleaseQueue: Sendable {
  private struct Batch {
    var pods: [ManagedPod] = []
    var since: Duration
  }

  /// The maximum number of pending keys. Further grants are left to expire.
  private static let capacity = 10_000
  /// How long to retry before leaving a grant to expire.
  private static let retryTimeout = Duration.seconds(600)
  /// How long to collect Pods that stop at about the same time.
  private static let batchDelay = Duration.milliseconds(250)
  private static let storeTimeout = Duration.seconds(6)
  private static let retryInterval = Duration.seconds(1)

  private let store: HookStore
  private let isGone: @Sendable (ManagedPod) async throws -> Bool
  private let time: any TimeSource
  private let logger: Logger
  private let onDone: @Sendable (_ pod: ManagedPod, _ wasHolding: Bool) -> Void
  private let pending = Mutex<[NamespacedKey: Batch]>([:])
  private let wakeup = WakeupSignal()

  /// - Parameters:
  ///   - isGone: Confirms that an unscheduled Pod was deleted. The watch also reports a deletion
  ///     when the Pod only loses its label.
  ///   - onDone: Called for each processed Pod, with whether it still held a lock or permit.
  init(
    _ store: HookStore, isGone: @escaping @Sendable (ManagedPod) async throws -> Bool,
    time: any TimeSource, logger: Logger,
    onDone: @escaping @Sendable (_ pod: ManagedPod, _ wasHolding: Bool) -> Void
  ) {
    self.store = store
    self.isGone = isGone
    self.time = time
    self.logger = logger
    self.onDone = onDone
  }

  func add(_ pod: ManagedPod) {
    add([pod], of: pod.key, since: time.now)
    wakeup.signal()
  }

  private func add(_ pods: [ManagedPod], of key: NamespacedKey, since: Duration) {
    pending.withLock { pending in
      guard pending[key] != nil || pending.count < Self.capacity else { return }
      pending[key, default: Batch(since: since)].pods += pods
    }
  }

  /// Runs until the task is cancelled. Pods that are still pending then are left to the next
  /// leader.
  func run() async throws {
    while true {
      try await wakeup.wait()
      try await time.sleep(for: Self.batchDelay)
      if await releaseAll() { continue }
      try await time.sleep(for: Self.retryInterval)
      wakeup.signal()
    }
  }

  /// - Returns: `false` if a batch must be retried.
  private func releaseAll() async -> Bool {
    let batches = pending.withLock { pending in
      defer { pending = [:] }
      return pending
    }
    let isDone = Mutex(true)
    await concurrentForEach(Array(batches)) { key, batch in
      do {
        var pods: [ManagedPod] = []
        for pod in batch.pods {
          if pod.stage == .unscheduled, try await !self.isGone(pod) { continue }
          pods.append(pod)
        }
        if pods.isEmpty { return }
        let held = try await self.store.release(
          key, heldBy: pods, deadline: self.time.now + Self.storeTimeout)
        for pod in pods { self.onDone(pod, held.contains(pod)) }
      } catch {
        self.logger.warning(
          "could not release the lock or permit of a stopped Pod",
          metadata: ["key": "\(key)", "reason": "\(error)"])
        guard self.time.now - batch.since < Self.retryTimeout else { return }
        self.add(batch.pods, of: key, since: batch.since)
        isDone.withLock { $0 = false }
      }
    }
    return isDone.withLock { $0 }
  }
}
