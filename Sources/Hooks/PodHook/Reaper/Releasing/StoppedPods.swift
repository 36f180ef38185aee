import Coordination
import Kubernetes
import Logging
import Synchronization

/// Frees what stopped Pods hold, all Pods of a key at once, and tries again when the store is away.
final class StoppedPods: Sendable {
  private struct Waiting {
    var pods: [ManagedPod] = []
    var since: Duration
  }

  /// More keys than that are left to their leases.
  private static let capacity = 10_000
  /// After so long a time leases have ended by themselves.
  private static let patience = Duration.seconds(600)
  /// What ends together is freed together.
  private static let gathering = Duration.milliseconds(250)
  private static let storeTime = Duration.seconds(3)
  /// After a failure.
  private static let pause = Duration.seconds(1)

  private let holdings: any Holdings
  private let isGone: @Sendable (ManagedPod) async throws -> Bool
  private let time: any MonotonicTime
  private let logger: Logger
  private let onDone: @Sendable (_ pod: ManagedPod, _ wasHolding: Bool) -> Void
  private let waiting = Mutex<[NamespacedKey: Waiting]>([:])
  private let alarm = Alarm()

  /// - Parameters:
  ///   - isGone: asked about Pods that no node had, whose end is not seen in themselves: they may only
  ///     have lost the label by which they are watched.
  ///   - onDone: told of each Pod that holds nothing any more, and whether it still did.
  init(
    _ holdings: any Holdings, isGone: @escaping @Sendable (ManagedPod) async throws -> Bool,
    time: any MonotonicTime, logger: Logger,
    onDone: @escaping @Sendable (_ pod: ManagedPod, _ wasHolding: Bool) -> Void
  ) {
    self.holdings = holdings
    self.isGone = isGone
    self.time = time
    self.logger = logger
    self.onDone = onDone
  }

  func add(_ pod: ManagedPod) {
    add([pod], of: pod.key, since: time.now)
    alarm.ring()
  }

  private func add(_ pods: [ManagedPod], of key: NamespacedKey, since: Duration) {
    waiting.withLock { waiting in
      guard waiting[key] != nil || waiting.count < Self.capacity else { return }
      waiting[key, default: Waiting(since: since)].pods += pods
    }
  }

  /// Runs until the task is cancelled. Once: what was waiting then is another's to free.
  func run() async throws {
    while true {
      try await alarm.wait()
      try await time.sleep(for: Self.gathering)
      if await releaseAll() { continue }
      try await time.sleep(for: Self.pause)
      alarm.ring()
    }
  }

  /// - Returns: false if something has to be tried again.
  private func releaseAll() async -> Bool {
    let batch = waiting.withLock { waiting in
      defer { waiting = [:] }
      return waiting
    }
    let isDone = Mutex(true)
    await Crowd.run(Array(batch)) { key, entry in
      do {
        var pods: [ManagedPod] = []
        for pod in entry.pods {
          if pod.stage != .unbound {
            pods.append(pod)
          } else if try await self.isGone(pod) {
            pods.append(pod)
          }
        }
        if pods.isEmpty { return }
        let held = try await self.holdings.release(
          key, heldBy: pods, deadline: self.time.now + Self.storeTime)
        for pod in pods { self.onDone(pod, held.contains(pod)) }
      } catch {
        self.logger.warning(
          "what a stopped Pod held could not be freed",
          metadata: ["key": "\(key)", "reason": "\(error)"])
        guard self.time.now - entry.since < Self.patience else { return }
        self.add(entry.pods, of: key, since: entry.since)
        isDone.withLock { $0 = false }
      }
    }
    return isDone.withLock { $0 }
  }
}
