import Coordination
package import Core
import CoreMetrics
package import HookFacts
package import HookStatus
import JSON
package import Kubernetes
package import Logging
package import PodContract
import PodInjection
package import ServiceKit
import ServiceLifecycle
package import StoreAPI
import Synchronization

/// The informers that admission and the controller share, and the work queue that their changes fill.
///
/// Each replica runs them, because admission needs the queue of Jobs and the workloads' keys, and the store API
/// needs the Pods.
package final class ClusterCache: Service {
  private struct LookupRequest: Hashable {
    let lookup: Lookup
    let key: NamespacedKey
  }

  /// What is kept of a workload that asks for the guard.
  private struct WatchedWorkload {
    let uid: String
    let request: GuardRequest?
    let guarded: GuardedWorkload?
  }

  /// The watches of ``run()`` and ``lead()``, which each need a connection.
  package static let watchCount = 6 + GuardRequest.kinds.count

  /// The keys that have changed, as far as this replica looks after them.
  let changedKeys: WorkQueue<NamespacedKey>
  /// Counts the gaps in which this replica may have missed deletions: before it became the
  /// leader, and before each further list of the Pods while it is.
  let gaps = Observed(0)
  /// See ``NodeMountIndex/obsoleteFences``. It is renewed each second.
  let obsoleteFences = Observed<[String: Set<String>]>([:])
  /// The lookups that only explain something have their own workers, so that they delay no handover.
  private let lookups: (deciding: WorkQueue<LookupRequest>, explaining: WorkQueue<LookupRequest>)
  private let warnings: WarningReader
  private let pods: Informer<ClusterState.WatchedPod>
  private let unguardedPods: Reflector<UnguardedPodIndex.Pod>
  private let jobs: Informer<QueueEntry>
  private let workloads: [(kind: BuiltInKind, informer: Informer<WatchedWorkload>)]
  private let priorityClasses: Informer<PriorityClass>
  private let nodes: Informer<KubernetesNode>
  private let client: KubernetesClient
  let identity: HookIdentity
  let hook: KeySource
  private let issuer: String?
  let metrics: ControllerMetrics
  let time: any TimeSource
  let logger: Logger
  /// The CSI drivers whose detach revokes access.
  let drivers: Set<String>
  private let state: Mutex<ClusterState>

  /// - Parameters:
  ///   - nodes: The caller runs it.
  ///   - issuer: Marks this installation's Pods, if other clusters can share the store.
  ///   - drivers: The CSI drivers whose detach revokes access.
  package init(
    client: KubernetesClient, nodes: Informer<KubernetesNode>, identity: HookIdentity,
    hook: KeySource, issuer: String?, drivers: Set<String>,
    metrics: ControllerMetrics,
    time: any TimeSource, logger: Logger
  ) {
    let maximumLength = hook.annotationRules.maximumLength
    func informer<Object>(
      _ selector: ObjectSelector, excluded: @escaping @Sendable (Object) -> Object = { $0 },
      decode: @escaping @Sendable (JSONNode) throws -> Object?
    ) -> Informer<Object> {
      Informer(
        client, selector, time: time, logger: logger,
        onFailure: { metrics.watchFailures.increment() }, excluded: excluded, decode: decode)
    }
    pods = informer(.pods(label: "\(identity.managedLabel)=true")) { object in
      let pod = try KubernetesPod(object)
      guard let managed = try ManagedPod(pod, of: identity) else { return nil }
      guard try pod.label(identity.queueLabel) != nil else {
        return ClusterState.WatchedPod(managed)
      }
      let entry = try QueueEntry(object, kind: .pod, of: identity, maximumLength: maximumLength)
      return ClusterState.WatchedPod(managed, entry: entry)
    }
    unguardedPods = Reflector(
      client: client, selector: .unfinishedPods(label: "!\(identity.managedLabel)"), time: time,
      logger: logger, onFailure: { _ in metrics.watchFailures.increment() },
      decode: { UnguardedPodIndex.Pod($0, of: identity) })
    jobs = informer(.jobs(label: identity.queueLabel)) {
      try QueueEntry($0, kind: .job, of: identity, maximumLength: maximumLength)
    }
    // No selector finds an annotation, so these watches have all workloads.
    workloads = GuardRequest.kinds.map { kind in
      let watch: Informer<WatchedWorkload> = informer(kind.all) {
        WatchedWorkload(uid: $0.uid, request: nil, guarded: nil)
      } decode: { object in
        let request = try GuardRequest(object, kind: kind, of: identity)
        let guarded = try GuardedWorkload(
          object, kind: kind, of: identity, by: hook.annotationRules)
        return (request?.reference ?? guarded?.reference).map {
          WatchedWorkload(uid: $0.uid, request: request, guarded: guarded)
        }
      }
      return (kind, watch)
    }
    priorityClasses = informer(.priorityClasses) { try PriorityClass($0) }
    changedKeys = WorkQueue(time: time, namespace: \.namespace)
    lookups = (
      WorkQueue(time: time, namespace: \.key.namespace),
      WorkQueue(time: time, namespace: \.key.namespace)
    )
    warnings = WarningReader(time: time)
    state = Mutex(ClusterState(drivers: drivers))
    self.drivers = drivers
    self.client = client
    self.issuer = issuer
    self.identity = identity
    self.logger = logger
    self.nodes = nodes
    self.hook = hook
    self.metrics = metrics
    self.time = time
    subscribe()
  }

  // MARK: Reading

  /// All entries of the queue. Do not keep the result, or each change copies them.
  package var queue: QueueSnapshot? { isQueueKnown ? update { $0.queue } : nil }

  /// How many entries of a namespace are known to wait. Nil if the webhook lacks the rights to run the
  /// queue.
  ///
  /// A replica that has no list yet must still gate Pods: the leader relies on that when it suspends a
  /// Job whose Pod it has not seen.
  package func waitingCount(in namespace: String) -> Int? {
    if pods.isForbidden || jobs.isForbidden || priorityClasses.isForbidden { return nil }
    return state.withLock { $0.queue.waitingCount(in: namespace) }
  }

  /// Whether the Job with this UID has given way, and waits for its next turn.
  package func isRequeued(_ uid: String) -> Bool {
    state.withLock { $0.queue.isRequeued(uid) }
  }

  /// The Pods that have the sidecar for a key.
  package func pods(of key: NamespacedKey) -> [ManagedPod] { state.withLock { $0.pods[key] } }

  /// What is known about a ReplicaSet with this key.
  package func history(of replicaSet: WorkloadReference, key: NamespacedKey) -> RevisionHistory {
    state.withLock { $0.history(of: replicaSet, key: key) }
  }

  /// What the sidecar of a Pod may do. Nil unless the watch has shown the Pod, and would show its deletion.
  package func sidecar(of pod: ObjectReference) -> AdmittedSidecar? {
    pods.isCurrent ? state.withLock { $0.pods[uid: pod.uid]?.sidecar } : nil
  }

  /// See ``ClusterState/isFullyGuarded(_:by:)``.
  package func isFullyGuarded(_ workload: WorkloadReference, by key: NamespacedKey) -> Bool {
    unguardedPods.isCurrent && state.withLock { $0.isFullyGuarded(workload, by: key) }
  }

  /// See ``ClusterState/unguardedHolders(of:)``. Nil until the Pods and the workloads have been listed.
  package func unguardedHolders(of key: NamespacedKey) -> UnguardedHolders? {
    areUnguardedHoldersKnown ? update { $0.unguardedHolders(of: key) } : nil
  }

  /// Whether a node may have a mount of a disk that has been, or will be, detached from it.
  package var mayHaveRevokedMounts: Bool {
    if drivers.isEmpty || nodes.isForbidden { return false }
    return !nodes.isCurrent || state.withLock { !$0.mounts.nodes.isEmpty }
  }

  /// Gives a new replica a few seconds to list the queue, or to learn that it may not. Without the
  /// rights, Pods wait on their nodes.
  package var healthCheck: HealthCheck {
    let end = time.now + .seconds(5)
    return HealthCheck("queue") { [self] in
      isQueueKnown || time.now >= end ? .healthy : .unhealthy("the queue is being listed")
    }
  }

  /// When this replica became the leader, if it is that.
  var leaderSince: Duration? { state.withLock { $0.leaderSince } }

  /// See ``KeyLimits/resolve(_:in:)``.
  func resolve(_ key: String, in namespace: String) -> NamespacedKey {
    hook.annotationRules.limits.resolve(key, in: namespace)
  }

  /// Returns the present view of a key. Only one view shows a deleted Pod, or the answer to a lookup.
  func takeView(of key: NamespacedKey) -> KeyView {
    let nodeCount = nodes.isSynced && !nodes.isListing ? nodes.objects().count : nil
    let (wasQueueKnown, wereHoldersKnown) = (isQueueKnown, areUnguardedHoldersKnown)
    var view = update {
      $0.takeView(of: key, resource: store.resource, nodeCount: nodeCount, now: time.now)
    }
    view.issuer = issuer
    if !nodes.isCurrent { view.nodeMounts = nil }
    view.hasAllPods = !pods.isListing
    if !wasQueueKnown { view.queue = nil }
    if !wereHoldersKnown { view.unguardedHolders = nil }
    view.isStoreWatched = store.backend.watch?.isCurrent == true
    if let holder = store.directRenewer(of: key), let uid = holder.podUID {
      view.directRenewer = ObjectReference(namespace: key.namespace, name: holder.pod, uid: uid)
    }
    return view
  }

  private var store: any KeyStore { hook.store }

  private var isQueueKnown: Bool {
    pods.isSynced && jobs.isSynced && priorityClasses.isSynced && hook.limits != nil
      && areUnguardedHoldersKnown
  }

  private var areUnguardedHoldersKnown: Bool {
    workloads.allSatisfy(\.informer.isSynced) && state.withLock { $0.hasListedUnguardedPods }
  }

  // MARK: Changing

  /// Notes that a Pod which this replica has refused wants a key until some time.
  func noteRefusal(of key: NamespacedKey, until: Duration) {
    update { $0.noteRefusal(of: key, until: until) }
  }

  /// Has the leader apply the rules to a key.
  func mark(_ key: NamespacedKey) { update { $0.mark(key) } }

  func forgetRefusals(of key: NamespacedKey) { update { $0.forgetRefusals(of: key) } }

  /// Notes what a list has shown of a workload's Pods without the sidecar.
  package func noteUnguardedPods(_ count: Int, of workload: WorkloadReference) {
    state.withLock { $0.noteUnguardedPods(count, of: workload) }
  }

  /// Begins a lookup, unless it is in progress. Its answer has the key reconciled.
  func begin(_ lookup: Lookup, for key: NamespacedKey) {
    guard state.withLock({ $0.begin(lookup, for: key) }) else { return }
    if case .unguardedPods(let workload) = lookup, isFullyGuarded(workload, by: key) {
      return update { $0.finish(lookup, for: key, with: .pods(.init())) }
    }
    if case .warning(let object, _, _) = lookup {
      return warnings.add(lookup, in: object.namespace, for: key)
    }
    let queue = lookup.onlyExplains ? lookups.explaining : lookups.deciding
    queue.add(LookupRequest(lookup: lookup, key: key))
  }

  /// Answers the lookups until the task is cancelled. Namespaces take turns.
  func runLookups(with resolver: LookupResolver) async throws {
    @Sendable func resolve(_ request: LookupRequest) async -> Duration? {
      let answer = await resolver.answer(request.lookup, for: request.key)
      update { $0.finish(request.lookup, for: request.key, with: answer) }
      return nil
    }
    async let _ = lookups.explaining.run(resolve)
    async let _ = warnings.run(list: resolver.warnings) { [self] lookup, key, answer in
      update { $0.finish(lookup, for: key, with: answer) }
    }
    try await lookups.deciding.run(resolve)
  }

  package func run() async throws {
    try? await cancelWhenGracefulShutdown { [self] in
      try await withThrowingDiscardingTaskGroup { group in
        for informer in [pods, jobs, priorityClasses] as [any Service] {
          group.addTask { try await informer.run() }
        }
        group.addTask { [self] in
          try await unguardedPods.run { change in update { $0.apply(change, now: time.now) } }
        }
        for (_, informer) in workloads {
          group.addTask { [self] in
            try await waitForLimits()
            try await informer.run()
          }
        }
        try await followLimitsAndStore()
      }
    }
  }

  /// Makes the views those of the leader, until the task is cancelled.
  func lead() async throws {
    defer {
      update { $0.setLeader(since: nil) }
      metrics.pods.record(0)
    }
    // After an outage, the watches may still be backing off.
    async let _ = nodes.relist()
    try await pods.relist()
    update { state in
      state.setLeader(since: time.now)
      for key in store.backend.watch?.watchedKeys ?? [] { state.mark(key) }
      metrics.pods.record(state.pods.count)
    }
    gaps.update { $0 += 1 }
    try await withThrowingDiscardingTaskGroup { group in
      for (_, informer) in workloads { group.addTask { try await informer.relist() } }
      group.addTask { try await self.followJobs() }
      try await follow(.admissionPolicies(label: OffSwitch.selector)) {
        try OffSwitch($0, of: $1)
      } apply: { state, change, _ in
        state.apply(change)
      }
    }
  }

  /// Whether a workload's Pods need a length depends on the limits.
  private func waitForLimits() async throws {
    while hook.limits == nil { try await time.sleep(for: .milliseconds(100)) }
  }

  /// Follows the Jobs that the queue's informer does not have.
  private func followJobs() async throws {
    try await waitForLimits()
    try await follow(.jobs(label: "!\(identity.queueLabel)")) { [hook] in
      try GuardedWorkload($0, kind: .job, of: $1, by: hook.annotationRules)
    } apply: { state, change, isListing in
      state.apply(change, of: .job, isWatched: !isListing)
    }
  }

  /// Runs an informer that only the leader needs.
  private func follow<Object>(
    _ selector: ObjectSelector,
    decode: @escaping @Sendable (JSONNode, HookIdentity) throws -> Object?,
    apply:
      @escaping @Sendable (inout ClusterState, Informer<Object>.Change, _ isListing: Bool) -> Void
  ) async throws {
    let informer = Informer(
      client, selector, time: time, logger: logger,
      onFailure: { [metrics] in metrics.watchFailures.increment() },
      decode: { [identity] in try decode($0, identity) })
    informer.subscribe { [self, unowned informer] change in
      let isListing = informer.isListing
      update { apply(&$0, change, isListing) }
    }
    try await informer.run()
  }

  /// A new limit, a watch that falls silent and a successor that never comes cause no event.
  private func followLimitsAndStore() async throws {
    var last = (isStoreWatched: false, isQueueKnown: false)
    while true {
      // Each wake-up costs an idle replica as much as a request does.
      try await time.sleep(for: .seconds(last.isQueueKnown ? 2 : 1))
      let next = (
        isStoreWatched: store.backend.watch?.isCurrent == true, isQueueKnown: isQueueKnown
      )
      let concernsAll =
        last.isStoreWatched && !next.isStoreWatched || next.isQueueKnown != last.isQueueKnown
      update {
        if concernsAll { $0.markAllKeys() }
        $0.removeExpired(now: time.now)
      }
      let fences = nodes.isCurrent ? state.withLock { $0.mounts.obsoleteFences } : [:]
      obsoleteFences.update { $0 = fences }
      last = next
    }
  }

  private func subscribe() {
    pods.subscribe { [unowned self] change in
      update { state in
        state.apply(change, isWatched: !pods.isListing, now: time.now)
        if state.leaderSince != nil { metrics.pods.record(state.pods.count) }
      }
      if case .listed = change, leaderSince != nil { gaps.update { $0 += 1 } }
    }
    jobs.subscribe { [unowned self] change in
      update { $0.apply(change, isWatched: !jobs.isListing) }
    }
    for (kind, informer) in workloads {
      informer.subscribe { [unowned self, unowned informer] change in
        let isWatched = !informer.isListing
        update { Self.apply(change, of: kind, isWatched: isWatched, to: &$0) }
      }
    }
    priorityClasses.subscribe { [unowned self] change in update { $0.apply(change) } }
    nodes.subscribe { [weak self] change in
      guard let self else { return }
      update { $0.apply(change, isWatched: !nodes.isListing, now: time.now) }
    }
    store.backend.watch?.subscribe { [weak self] key in self?.update { $0.mark(key) } }
  }

  private static func apply(
    _ change: Informer<WatchedWorkload>.Change, of kind: BuiltInKind, isWatched: Bool,
    to state: inout ClusterState
  ) {
    switch change {
    case .updated(let workload, _):
      state.setRequest(workload.request, uid: workload.uid)
      guard let guarded = workload.guarded else { return state.removeWorkload(uid: workload.uid) }
      state.apply(.updated(guarded, old: nil), of: kind, isWatched: isWatched)
    case .deleted(let workload):
      state.setRequest(workload.request, uid: workload.uid, isDeleted: true)
      state.removeWorkload(uid: workload.uid)
    case .listed: state.apply(.listed, of: kind, isWatched: isWatched)
    }
  }

  private func update<Result: Sendable>(_ change: (inout ClusterState) -> Result) -> Result {
    // A Pod can come and go within a second of the limit that admitted it.
    let limits = hook.limits ?? KeyLimits()
    let (result, keys) = state.withLock { state in
      state.setLimits(limits)
      return (change(&state), state.takeChangedKeys())
    }
    for key in keys { changedKeys.add(key) }
    return result
  }
}
