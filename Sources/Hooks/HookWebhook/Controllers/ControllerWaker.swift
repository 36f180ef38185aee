import Coordination
import Core
import HookStatus
import JSON
import Kubernetes
import Logging
import Metrics
import PodContract
import PodInjection
import ServiceLifecycle
import Synchronization

/// Makes refused Pods count as Pods that want their key, and wakes their controllers when they can be
/// admitted. A controller doubles its delay after each refusal, up to 16 minutes.
///
/// Each replica remembers its own refusals. It cannot see those of an outage, so it also lists all
/// controllers when it starts or becomes the leader, and follows those whose Pods are deleted.
final class ControllerWaker: Service {
  private static let interval = Duration.seconds(1)
  /// Limits the reads of the store. Further keys take turns.
  private static let keysPerInterval = 50
  /// The least time between two searches.
  private static let searchInterval = Duration.seconds(30)
  private static let storeTimeout = Duration.seconds(2)

  private let controllers: ControllerClient
  private let identity: HookIdentity
  private let rules: @Sendable () -> PodAnnotations.Rules
  private let store: HookStore
  private let time: any TimeSource
  private let logger: Logger
  private let missingPods: MissingPodMonitor
  private let queue = Mutex(WakeQueue())
  private let searchRequested = WakeupSignal()
  private let wakes = Counter(label: "controller_wakes_total")

  init(
    client: KubernetesClient, identity: HookIdentity,
    rules: @escaping @autoclosure @Sendable () -> PodAnnotations.Rules, store: HookStore,
    issuer: String?, time: any TimeSource, logger: Logger
  ) {
    controllers = ControllerClient(client)
    missingPods = MissingPodMonitor(identity, time: time) { [controllers] in
      try await controllers.get($0)
    } isHeldElsewhere: {
      await store.isHeldElsewhere($0, than: issuer, deadline: time.now + Self.storeTimeout)
    }
    self.identity = identity
    self.rules = rules
    self.store = store
    self.time = time
    self.logger = logger
  }

  /// The keys for which a controller or a user may be unable to create a Pod.
  var keys: Set<NamespacedKey> { queue.withLock { $0.keys } }

  /// Takes note of an admission that was no dry run.
  ///
  /// - Parameters:
  ///   - key: Nil if the annotations are invalid.
  ///   - controller: Has an empty kind for a bare Pod.
  func record(
    _ outcome: AdmissionOutcome, for key: NamespacedKey?, of controller: ControllerReference
  ) {
    missingPods.follow(controller, key: key, outcome: outcome)
    guard let key else { return }
    queue.withLock { queue in
      switch outcome {
      case .taken, .exhausted, .storeUnavailable:
        queue.add(
          controller, for: key, wantsKey: outcome != .storeUnavailable, delay: .seconds(1),
          now: time.now)
      case .granted:
        queue.remove(controller, for: key) { !$0.canBeWoken }
        // Others go first, in case a later step refuses its Pods again and again.
        queue.update(controller, for: key) { $0.since = time.now }
      default: break
      }
    }
  }

  /// Follows the controller of a Pod that is ending, in case the API server cannot reach the webhook.
  func expectReplacement(of pod: ManagedPod) {
    guard let controller = pod.controller else { return }
    if controller.kind != "Job" { missingPods.follow(controller, key: pod.key, outcome: nil) }
    queue.withLock {
      $0.add(controller, for: pod.key, wantsKey: false, delay: .seconds(3), now: time.now)
    }
  }

  /// Looks for all guarded controllers that lack Pods, in the background.
  func requestSearch() { searchRequested.signal() }

  /// Reports the controllers whose Pods an earlier admission step refuses, but does not wake them.
  func findMissingPods() async throws(KubernetesError) {
    try await controllers.list { controller in
      guard let key = request(of: controller)?.key else { return }
      missingPods.follow(controller.reference, key: key, outcome: nil)
    }
  }

  /// Makes a controller reconcile now.
  func wake(_ controller: ControllerReference) async throws(KubernetesError) {
    try await controllers.wake(controller, at: time.unixMilliseconds)
    wakes.increment()
  }

  func run() async throws {
    try? await cancelWhenGracefulShutdown {
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await self.searchOnRequest() }
        group.addTask { try await self.visitKeys() }
        group.addTask { try await self.missingPods.run() }
        defer { group.cancelAll() }
        try await group.next()
      }
    }
    // Another replica then refuses and remembers them.
    let refused = queue.withLock { $0.refused }
    try? await time.withDeadline(time.now + .seconds(2)) {
      await concurrentForEach(refused) { try? await self.wake($0) }
    }
  }

  // MARK: Searching

  /// The pause after a number of failed searches in a row. It stays short during an outage, because
  /// the controllers that were refused before it wait for the first search after it.
  static func searchDelay(after error: KubernetesError, retry: Int) -> Duration {
    let isLasting = [.configuration, .forbidden, .malformed, .tooLarge].contains(error.kind)
    return Backoff(.seconds(1) ... .seconds(isLasting ? 300 : 10)).delay(forRetry: retry)
  }

  private func searchOnRequest() async throws {
    var retry = 0
    var lastKind: KubernetesError.Kind?
    while true {
      do throws(KubernetesError) {
        try await search()
      } catch {
        try Task.checkCancellation()
        logger.warning("controllers could not be listed", metadata: ["reason": "\(error)"])
        // An API server that is starting can refuse requests for a moment.
        retry = exchange(&lastKind, with: error.kind) == error.kind ? retry + 1 : 0
        try await time.sleep(for: Self.searchDelay(after: error, retry: retry))
        continue
      }
      lastKind = nil
      try await time.sleep(for: Self.searchInterval)
      try await searchRequested.wait()
    }
  }

  private func search() async throws(KubernetesError) {
    try await controllers.list { controller in
      guard let key = request(of: controller)?.key else { return }
      missingPods.follow(controller.reference, key: key, outcome: nil)
      queue.withLock {
        $0.add(controller.reference, for: key, wantsKey: false, delay: .zero, now: time.now)
      }
    }
  }

  /// What the missing Pods of a controller ask for, or nil if it lacks no guarded Pods.
  private func request(
    of controller: PodController
  ) -> (key: NamespacedKey, policy: PodAnnotations.Policy)? {
    guard controller.lacksPods, let node = controller.podAnnotations,
      (try? node.field(identity.guardAnnotation))?.string == "true",
      let annotations = try? PodAnnotations(
        reading: node, in: controller.reference.namespace, of: identity, by: rules())
    else { return nil }
    return (annotations.key, annotations.policy)
  }

  // MARK: Waking

  private func visitKeys() async throws {
    while true {
      try await time.sleep(for: Self.interval)
      let keys = queue.withLock { $0.takeKeys(Self.keysPerInterval, now: time.now) }
      // `StoreMonitor` reports an outage of the store, and the key is visited again.
      await concurrentForEach(keys) { try? await self.visit($0) }
    }
  }

  private func visit(_ key: NamespacedKey) async throws(StoreError) {
    let vacancies = try await store.vacancies(
      in: key, now: time.unixSeconds, deadline: time.now + Self.storeTimeout)
    for entry in queue.withLock({ $0.due(for: key, vacancies: vacancies, now: time.now) }) {
      do throws(KubernetesError) {
        try await visit(entry, for: key, isFree: vacancies > 0)
      } catch {
        logger.warning(
          "a controller could not be woken",
          metadata: ["key": "\(key)", "name": "\(entry.controller.name)", "reason": "\(error)"])
      }
    }
    guard queue.withLock({ $0.takeNotice(for: key, now: time.now) }) else { return }
    try await store.notices.post(Notice(.refused, key: key), deadline: time.now + Self.storeTimeout)
  }

  private func visit(
    _ entry: WakeQueue.Entry, for key: NamespacedKey, isFree: Bool
  ) async throws(KubernetesError) {
    func update(_ change: (inout WakeQueue.Entry) -> Void) {
      queue.withLock { $0.update(entry.controller, for: key, change) }
    }
    let now = time.now
    update { $0.beginVisit(isFree: isFree, now: now) }
    guard let controller = try await controllers.get(entry.controller) else {
      return update { $0.canBeWoken = false }
    }
    guard let request = request(of: controller), request.key == key else {
      return queue.withLock { $0.remove(entry.controller, for: key) { $0.seenAt == entry.seenAt } }
    }
    var shouldWake = false
    update {
      shouldWake = $0.takeWake(isFree: isFree, admitsWaiters: request.policy == .wait, now: now)
    }
    if shouldWake { try await wake(entry.controller) }
  }
}
