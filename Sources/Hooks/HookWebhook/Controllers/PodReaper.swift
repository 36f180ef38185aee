import Coordination
import Core
import CoreMetrics
import HookStatus
import JSON
import Kubernetes
import Logging
import PodContract
import PodInjection
import ServiceLifecycle
import Synchronization

/// Watches Pods and releases their locks or permits as soon as they have provably stopped. It also
/// maintains their labels, publishes Events, and looks after those without a kubelet. Only the elected
/// replica does this.
///
/// Sidecars normally release on their own. The reaper covers those that were killed or never
/// started. A forced deletion, a lost node or Pod garbage collection does not prove that a Pod has
/// stopped, so those grants are left to expire.
final class PodReaper: Service {
  private let client: KubernetesClient
  private let listClient: KubernetesClient
  private let identity: HookIdentity
  private let store: HookStore
  private let issuer: String?
  private let waker: ControllerWaker
  private let collector: OrphanedClaimCollector
  private let queue: QueueCache
  private let limits: PermitLimits?
  /// Separate from `events`, so that a long queue delays no warning.
  private let queueEvents: PodEventRecorder
  private let isTrusted: @Sendable (_ trustBundle: String) -> Bool
  private let election: LeaderElection
  private let events: PodEventReporter
  private let metrics: ReaperMetrics
  private let idleKeys: IdleKeyMonitor
  private let time: any TimeSource
  private let logger: Logger
  /// Empty unless this replica is the leader.
  private let tracker: Mutex<PodTracker>

  private static let storeTimeout = Duration.seconds(2)

  /// - Parameters:
  ///   - listClient: Lists unguarded Pods, which must not hold up releases.
  ///   - storePorts: The TCP ports at which sidecars reach the store.
  ///   - replica: The name of this webhook Pod.
  ///   - issuer: Marks this installation's Pods in the store, if anything does.
  ///   - queue: The leader also admits its entries.
  ///   - isTrusted: Whether a sidecar with these CAs accepts the webhook's certificate.
  init(
    client: KubernetesClient, listClient: KubernetesClient, identity: HookIdentity,
    store: HookStore, storePorts: [Int],
    replica: String, issuer: String?, waker: ControllerWaker, collector: OrphanedClaimCollector,
    queue: QueueCache, limits: PermitLimits?,
    isTrusted: @escaping @Sendable (_ trustBundle: String) -> Bool,
    metrics: ReaperMetrics, time: any TimeSource, logger: Logger
  ) {
    self.client = client
    self.identity = identity
    self.store = store
    self.issuer = issuer
    self.waker = waker
    self.collector = collector
    self.listClient = listClient
    idleKeys = IdleKeyMonitor(store, issuer: issuer, time: time)
    self.isTrusted = isTrusted
    self.metrics = metrics
    self.time = time
    self.logger = logger
    election = LeaderElection(
      store.lockStore, of: identity.name("reaper"), candidate: replica,
      time: time, logger: logger)
    let recorder = PodEventRecorder(
      client, controller: identity.name("webhook"), instance: replica, time: time, logger: logger)
    events = PodEventReporter(recorder: recorder, resource: store.resource, storePorts: storePorts)
    self.queue = queue
    self.limits = limits
    queueEvents = PodEventRecorder(
      client, controller: identity.name("webhook"), instance: replica, interval: .milliseconds(20),
      time: time, logger: logger)
    tracker = Mutex(PodTracker(identity))
  }

  func run() async throws {
    metrics.leading.record(0)
    try? await cancelWhenGracefulShutdown {
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await self.events.recorder.run() }
        group.addTask { try await self.queueEvents.run() }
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
    let evictor = DeadNodeEvictor(store, time: time, logger: logger) { try await self.evict($0) }
    let stranded = StrandedPodMonitor(
      store,
      effects: .init(
        isGone: { try await self.client.pod($0) == nil },
        didDelete: { self.waker.expectReplacement(of: $0) }, orphan: { try await self.orphan($0) }),
      time: time, logger: logger)
    let adoption = AdoptionController(
      effects: .init(
        findUnguarded: { [listClient, identity] in
          try await ControllerClient(listClient).pods(
            ofWorkload: $0, lacking: identity.managedLabel)
        }, endDeferral: { try await self.label($0, nil) }, report: events.reportDeferred),
      time: time, logger: logger)
    let unguarded = UnguardedPodMonitor(
      client: listClient, identity: identity, events: events.recorder, time: time, logger: logger)
    let listed = WakeupSignal()
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await self.watch(releasingTo: releases, listed: listed) }
      group.addTask { try await self.collectClaims(after: listed) }
      group.addTask { try await releases.run() }
      group.addTask { try await self.labelHolders() }
      group.addTask { try await self.every(.seconds(1)) { await adoption.check($0) } }
      group.addTask { try await unguarded.run() }
      group.addTask {
        try await self.every(.seconds(600)) { _ in try? await self.waker.findMissingPods() }
      }
      group.addTask { try await self.countRunningPods(adoption, stranded) }
      group.addTask { try await self.admitEntries(stranded) }
      group.addTask { try await self.every(.seconds(5)) { await self.passOnClaims(of: $0) } }
      if let limits { group.addTask { try await self.follow(limits) } }
      group.addTask { try await self.every(.seconds(1)) { _ in await self.reportWaitingPods() } }
      group.addTask {
        try await self.every(.seconds(1)) { await self.labelConditions(evictor.survivors(of: $0)) }
      }
      group.addTask { try await self.watchNodes(for: evictor, stranded) }
      group.addTask { try await self.every(.seconds(1)) { await stranded.check($0) } }
      if case .locks = store {
        group.addTask {
          // An eviction that fails halfway would erase the condition of a deferred Pod.
          try await self.every(.seconds(2)) { pods in
            await evictor.evictExpired(of: pods.filter { $0.condition != .deferred })
          }
        }
      }
      // With Leases, the store API refuses a Pod that is gone.
      if let issuer, store.directAccess == nil {
        group.addTask {
          try await self.every(Notice.interval) { pods in
            let waiting = pods.filter { $0.stage == .starting }.map(\.key)
            await stranded.notifyUnseenPods(of: issuer, in: self.waker.keys.union(waiting))
          }
        }
      }
      if let leases = store.lockLeases {
        group.addTask {
          try await self.every(.seconds(5)) {
            await self.revokeCredentials(leases, $0, overdue: stranded.overduePods)
          }
        }
      }
      defer { group.cancelAll() }
      try await group.next()
    }
  }

  private func watch(releasingTo releases: ReleaseQueue, listed: WakeupSignal) async throws {
    let watch = PodWatch(
      client, .pods(label: "\(identity.managedLabel)=true"), time: time, logger: logger,
      onFailure: { self.metrics.watchFailures.increment() })
    try await watch.run { change in
      // The watch may have missed deletions, and a previous leader may have remembered refusals.
      if case .listFinished = change {
        waker.requestSearch()
        listed.signal()
      }
      do throws(JSONError) {
        let (actions, count) = try tracker.withLock { tracker throws(JSONError) in
          // A Pod can come and go before `follow(_:)` has seen the limit that admitted it.
          if let limits { tracker.setLimits(limits.current) }
          return (try tracker.apply(change, now: time.now), tracker.count)
        }
        metrics.pods.record(count)
        for action in actions {
          switch action {
          case .release(let pod):
            releases.add(pod)
            idleKeys.didEnd(pod)
          case .report(let pod, let kind): events.report(kind, pod)
          }
        }
      } catch {
        logger.warning("a Pod cannot be read", metadata: ["reason": "\(error)"])
      }
    }
  }

  /// Releases the claims of Pods that were deleted while no leader watched.
  private func collectClaims(after listed: WakeupSignal) async throws {
    while true {
      try await listed.wait()
      try await collector.sweep(store)
    }
  }

  private func didRelease(_ pod: ManagedPod) {
    metrics.released(.init(pod.stage))
    logger.notice(
      "released the lock or permit of a stopped Pod",
      metadata: ["key": "\(pod.key)", "pod": "\(pod.reference.name)"])
    events.report(.released, pod)
  }

  private func follow(_ limits: PermitLimits) async throws {
    while true {
      tracker.withLock { $0.setLimits(limits.current) }
      try await time.sleep(for: .seconds(1))
    }
  }

  /// Releases the claims of Pods that have found no node, as far as waiters need them. A Pod that is
  /// scheduled later waits in its turn.
  private func passOnClaims(of pods: [ManagedPod]) async {
    let stuck = Dictionary(grouping: pods.filter(\.isUnschedulable), by: \.key)
    await concurrentForEach(Array(stuck)) { [self] key, pods in
      let deadline = time.now + Self.storeTimeout
      // `StoreMonitor` reports an outage, and the key is checked again.
      guard let holders = try? await store.holders(key, deadline: deadline),
        holders.contains(where: { $0.podUID == nil }),
        let needed = try? await store.shortfall(in: key, deadline: deadline), needed > 0,
        let released = try? await store.release(
          key, heldBy: pods, limit: needed, deadline: deadline)
      else { return }
      for pod in released {
        metrics.released(.unbound)
        events.report(.gaveWay, pod)
      }
    }
  }

  private func admitEntries(_ stranded: StrandedPodMonitor) async throws {
    let effects = QueueController.Effects(
      admit: { [client, identity] entry throws(KubernetesError) in
        try await client.merge(
          entry.admissionPatch(of: identity), into: entry.kind, entry.reference)
      }, report: { self.queueEvents.report($0) },
      isPermanent: { uid in
        self.tracker.withLock { $0[uid] }.map { $0.isPermanent && !stranded.isStranded($0) }
          ?? false
      })
    try await QueueController(store, effects: effects, time: time, logger: logger).run(queue)
  }

  private func countRunningPods(_ adoption: AdoptionController, _ stranded: StrandedPodMonitor)
    async throws
  {
    let gauges = KeyGauges("key_running_pods")
    defer { gauges.replace(with: [:]) }
    try await every(.seconds(15)) { pods in
      let counts = await idleKeys.count(
        pods, queue: queue.current, served: adoption.servedKeys, isStranded: stranded.isStranded)
      gauges.replace(with: counts)
    }
  }

  private func labelHolders() async throws {
    let labeler = HolderLabeler(store, metrics: metrics, time: time, logger: logger) {
      pod, isHolder in
      try await self.client.setLabel(
        self.identity.holderLabel, to: isHolder ? "true" : nil, of: pod)
    }
    try await labeler.run { tracker.withLock { $0.labelCandidates(now: time.now) } }
  }

  /// Passes all Pods to `body` at intervals, until the task is cancelled.
  private func every(_ interval: Duration, _ body: ([ManagedPod]) async -> Void) async throws {
    while true {
      try await time.sleep(for: interval)
      if let pods = tracker.withLock({ $0.pods }) { await body(pods) }
    }
  }

  private func reportWaitingPods() async {
    await concurrentForEach(tracker.withLock { $0.waiting(now: time.now) }) { [self] pod in
      // `StoreMonitor` reports an outage, and the Pod is checked again.
      guard let role = try? await store.role(of: pod, deadline: time.now + Self.storeTimeout),
        let kind = tracker.withLock({ $0.explainWait(of: pod, role: role) })
      else { return }
      let holders =
        kind == .waiting
        ? try? await store.holders(pod.key, deadline: time.now + Self.storeTimeout) : nil
      events.report(kind == .cutOff ? await causeOfCutOff(pod) : kind, pod, holders: holders ?? [])
    }
  }

  private func causeOfCutOff(_ pod: ManagedPod) async -> PodTracker.EventKind {
    let bundle = try? await client.pod(pod.reference)?
      .variable(StoreRoute.trustBundleVariable, ofContainer: identity.containerName)
    return bundle.map(isTrusted) == false ? .obsoleteCA : .cutOff
  }

  /// Tells sidecars whether their applications cannot run, so that holders can give way.
  private func labelConditions(_ pods: [ManagedPod]) async {
    let mislabeled = pods.filter {
      ($0.stage == .starting || $0.stage == .started) && !$0.isBeingDeleted
        && $0.condition != .deferred && $0.condition != ($0.isFailing ? .failing : nil)
    }
    await concurrentForEach(mislabeled) { [self] pod in
      do {
        try await label(pod, pod.isFailing ? .failing : nil)
      } catch {
        metrics.labelFailures.increment()
        logger.warning(
          "could not update the condition label",
          metadata: ["pod": "\(pod.reference.name)", "reason": "\(error)"])
      }
    }
  }

  private func label(_ pod: ManagedPod, _ condition: PodCondition?) async throws {
    try await client.setLabel(identity.conditionLabel, to: condition?.rawValue, of: pod.reference)
  }

  private func evict(_ pod: ManagedPod) async throws {
    // The admission policy reads the Nodes only for Pods with this label, and requires it.
    try await label(pod, .unreachable)
    try await client.markAsDisrupted(
      pod.reference, reason: "NodeUnreachable",
      message: "\(identity.serviceName): the node is unreachable and the lock has expired")
    try await client.delete(pod.reference, isForced: pod.eviction == .forced)
    metrics.evicted.increment()
    logger.notice(
      "evicted a Pod from an unreachable node",
      metadata: ["key": "\(pod.key)", "pod": "\(pod.reference.name)"])
    events.report(.evicted, pod)
  }

  /// A Deployment with the strategy `Recreate` waits for its old Pods, and one on a dead node never
  /// ends. Unlike a forced deletion, this leaves the Pod's volumes attached.
  private func orphan(_ pod: ManagedPod) async throws {
    guard let replicaSet = pod.controller else { return }
    try await client.orphan(pod.reference)
    // The Deployment does not watch for this change, so it is woken once its cache has it.
    try await time.sleep(for: .seconds(1))
    try await waker.wake(replicaSet)
  }

  private func watchNodes(for evictor: DeadNodeEvictor, _ stranded: StrandedPodMonitor) async throws
  {
    let nodes = Reflector<KubernetesNode>(client, time: time, logger: logger) {
      self.metrics.watchFailures.increment()
    }
    try await nodes.run { change in
      evictor.apply(change)
      stranded.apply(change)
    }
  }

  /// Keeps a Pod that is gone or overdue from renewing its lock at the API server, where it would not
  /// see its notice.
  private func revokeCredentials(
    _ leases: LeaseLockStore, _ pods: [ManagedPod], overdue: Set<String>
  ) async {
    let known = Set(pods.map(\.reference.uid))
    let suspects = leases.directRenewers.filter {
      !known.contains($0.pod.uid) || overdue.contains($0.pod.uid)
    }
    await concurrentForEach(suspects) { [self] key, pod in
      do {
        if !known.contains(pod.uid), try await client.pod(pod) != nil { return }
        try await leases.revokeCredentials(
          key, podUID: pod.uid, deadline: time.now + Self.storeTimeout)
      } catch {
        logger.warning(
          "could not revoke the tokens of a deleted Pod",
          metadata: ["key": "\(key)", "reason": "\(error)"])
      }
    }
  }
}
