import Coordination
import Core
import CoreMetrics
import JSON
import Kubernetes
import Logging
import PodContract
import ServiceLifecycle
import Synchronization

/// Watches Pods and releases their locks or permits as soon as they have provably stopped. It also
/// maintains the holder label. Only the elected replica does this.
///
/// Sidecars normally release on their own. The reaper covers those that were killed or never
/// started. A forced deletion, a lost node or Pod garbage collection does not prove that a Pod has
/// stopped, so those grants are left to expire.
struct PodReaper: Service {
  let client: KubernetesClient
  let identity: HookIdentity
  let store: HookStore
  let releaser: any ResourceReleaser
  let election: LeaderElection
  let events: PodEventRecorder
  let metrics: ReaperMetrics
  let time: any TimeSource
  let logger: Logger

  private static let waitingCheckInterval = Duration.seconds(1)

  func run() async throws {
    metrics.leading.record(0)
    try? await cancelWhenGracefulShutdown {
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await self.events.run() }
        group.addTask { try await self.election.run { try await self.lead() } }
        defer { group.cancelAll() }
        try await group.next()
      }
    }
  }

  private func lead() async throws {
    metrics.leading.record(1)
    defer {
      metrics.leading.record(0)
      metrics.pods.record(0)
    }
    let term = LeaderTerm(self)
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await term.watch() }
      group.addTask { try await term.releaseQueue.run() }
      group.addTask { try await term.labelHolders() }
      group.addTask {
        while true {
          try await self.time.sleep(for: Self.waitingCheckInterval)
          term.reportWaiting()
        }
      }
      defer { group.cancelAll() }
      try await group.next()
    }
  }

  /// Publishes a Kubernetes Event for the Pod.
  fileprivate func report(_ kind: PodTracker.EventKind, _ pod: ManagedPod) {
    let noun = releaser.resource.rawValue
    let name = noun.prefix(1).uppercased() + noun.dropFirst()
    let (reason, action, note) =
      switch kind {
      case .acquired:
        (
          name + "Acquired", "Start",
          "Acquired the \(noun) for \(pod.key); starting the application."
        )
      case .released:
        (name + "Released", "Release", "Released the \(noun) for \(pod.key).")
      case .lost:
        (
          name + "Lost", "Restart",
          "Lost the \(noun) for \(pod.key); stopping containers."
        )
      case .waiting:
        (
          "WaitingFor" + name, "Wait",
          "Waiting for a \(noun) for \(pod.key) before starting the application."
        )
      }
    events.report(
      PodEvent(
        pod.reference, reason: reason, action: action,
        severity: kind == .lost ? .warning : .normal, note: note))
  }
}

/// The reaper's state for one term as the leader.
private final class LeaderTerm: Sendable {
  let releaseQueue: ReleaseQueue
  private let reaper: PodReaper
  private let tracker: Mutex<PodTracker>

  init(_ reaper: PodReaper) {
    self.reaper = reaper
    tracker = Mutex(PodTracker(reaper.identity))
    releaseQueue = ReleaseQueue(
      reaper.releaser, isGone: { try await !reaper.client.hasPod($0.reference) }, time: reaper.time,
      logger: reaper.logger
    ) { pod, wasHolding in
      // Usually the sidecar or a previous leader has already released it.
      guard wasHolding else { return }
      reaper.metrics.released(.init(pod.stage))
      reaper.logger.notice(
        "released the lock or permit of a stopped Pod",
        metadata: ["key": "\(pod.key)", "pod": "\(pod.reference.name)"])
      reaper.report(.released, pod)
    }
  }

  func watch() async throws {
    let time = reaper.time
    let watch = PodWatch(
      reaper.client, PodSelector(label: "\(reaper.identity.managedLabel)=true"),
      time: time, logger: reaper.logger,
      onFailure: { [metrics = reaper.metrics] in metrics.watchFailures.increment() })
    try await watch.run { change in
      do throws(JSONError) {
        let (actions, count) = try self.tracker.withLock { tracker throws(JSONError) in
          (try tracker.apply(change, now: time.now), tracker.count)
        }
        self.reaper.metrics.pods.record(count)
        for action in actions {
          switch action {
          case .release(let pod): self.releaseQueue.add(pod)
          case .report(let pod, let kind):
            self.reaper.report(kind, pod)
          }
        }
      } catch {
        self.reaper.logger.warning("a Pod cannot be read", metadata: ["reason": "\(error)"])
      }
    }
  }

  func labelHolders() async throws {
    let client = reaper.client
    let label = reaper.identity.holderLabel
    let time = reaper.time
    let labeler = HolderLabeler(
      reaper.store, metrics: reaper.metrics, time: time, logger: reaper.logger
    ) { pod, isHolder in
      try await client.setLabel(label, to: isHolder ? "true" : nil, of: pod)
    }
    try await labeler.run { self.tracker.withLock { $0.labelCandidates(now: time.now) } }
  }

  func reportWaiting() {
    let now = reaper.time.now
    for pod in tracker.withLock({ $0.waiting(now: now) }) {
      reaper.report(.waiting, pod)
    }
  }
}
