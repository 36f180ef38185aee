import HookStatus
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
final class PodReaper: Service {
  private let client: KubernetesClient
  private let identity: HookIdentity
  private let store: HookStore
  private let election: LeaderElection
  private let events: PodEventRecorder
  private let metrics: ReaperMetrics
  private let time: any TimeSource
  private let logger: Logger
  /// Empty unless this replica is the leader.
  private let tracker: Mutex<PodTracker>

  private static let waitingCheckInterval = Duration.seconds(1)

  /// - Parameter replica: The name of this webhook Pod.
  init(
    client: KubernetesClient, identity: HookIdentity, store: HookStore, replica: String,
    metrics: ReaperMetrics, time: any TimeSource, logger: Logger
  ) {
    self.client = client
    self.identity = identity
    self.store = store
    self.metrics = metrics
    self.time = time
    self.logger = logger
    election = LeaderElection(
      store.lockStore, of: identity.name("reaper"), candidate: replica, now: time.unixSeconds,
      time: time, logger: logger)
    events = PodEventRecorder(
      client, controller: identity.name("webhook"), instance: replica, time: time, logger: logger)
    tracker = Mutex(PodTracker(identity))
  }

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
      tracker.withLock { $0 = PodTracker(identity) }
    }
    let releases = ReleaseQueue(
      store, isGone: { try await self.client.pod($0.reference) == nil }, time: time, logger: logger
    ) { pod, wasHolding in
      // Usually the sidecar or a previous leader has already released it.
      if wasHolding { self.didRelease(pod) }
    }
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await self.watch(releasingTo: releases) }
      group.addTask { try await releases.run() }
      group.addTask { try await self.labelHolders() }
      group.addTask { try await self.reportWaitingPods() }
      defer { group.cancelAll() }
      try await group.next()
    }
  }

  private func watch(releasingTo releases: ReleaseQueue) async throws {
    let watch = PodWatch(
      client, .pods(label: "\(identity.managedLabel)=true"), time: time, logger: logger,
      onFailure: { self.metrics.watchFailures.increment() })
    try await watch.run { change in
      do throws(JSONError) {
        let (actions, count) = try tracker.withLock { tracker throws(JSONError) in
          (try tracker.apply(change, now: time.now), tracker.count)
        }
        metrics.pods.record(count)
        for action in actions {
          switch action {
          case .release(let pod): releases.add(pod)
          case .report(let pod, let kind): report(kind, pod)
          }
        }
      } catch {
        logger.warning("a Pod cannot be read", metadata: ["reason": "\(error)"])
      }
    }
  }

  private func didRelease(_ pod: ManagedPod) {
    metrics.released(.init(pod.stage))
    logger.notice(
      "released the lock or permit of a stopped Pod",
      metadata: ["key": "\(pod.key)", "pod": "\(pod.reference.name)"])
    report(.released, pod)
  }

  private func labelHolders() async throws {
    let labeler = HolderLabeler(store, metrics: metrics, time: time, logger: logger) {
      pod, isHolder in
      try await self.client.setLabel(
        self.identity.holderLabel, to: isHolder ? "true" : nil, of: pod)
    }
    try await labeler.run { tracker.withLock { $0.labelCandidates(now: time.now) } }
  }

  private func reportWaitingPods() async throws {
    while true {
      try await time.sleep(for: Self.waitingCheckInterval)
      for pod in tracker.withLock({ $0.waiting(now: time.now) }) { report(.waiting, pod) }
    }
  }

  /// Publishes a Kubernetes Event for the Pod.
  private func report(_ kind: PodTracker.EventKind, _ pod: ManagedPod) {
    let noun = store.resource.rawValue
    let name = noun.prefix(1).uppercased() + noun.dropFirst()
    let subject = "\(noun) for \(pod.key)"
    let (reason, action, note) =
      switch kind {
      case .acquired:
        ("\(name)Acquired", "Start", "Acquired the \(subject); starting the application.")
      case .released: ("\(name)Released", "Release", "Released the \(subject).")
      case .lost: ("\(name)Lost", "Restart", "Lost the \(subject); stopping containers.")
      case .waiting:
        ("WaitingFor\(name)", "Wait", "Waiting for a \(subject) before starting the application.")
      }
    events.report(
      PodEvent(
        pod.reference, reason: reason, action: action,
        severity: kind == .lost ? .warning : .normal, note: note))
  }
}
