import Coordination
import Core
import Kubernetes
import PodContract

/// The controllers that may be unable to create their Pods, and when each is next looked at.
struct WakeQueue {
  /// One controller's wish for one key. Bare Pods share an entry with an empty kind.
  struct Entry {
    let controller: ControllerReference
    /// When it began to wait, or last had a Pod admitted.
    var since: Duration
    /// When the webhook last refused one of its Pods, or another cause made it a suspect.
    var seenAt: Duration
    /// Whether a Pod was refused because nothing was free.
    var wantsKey = false
    /// False once its controller has turned out to be gone or of an unknown kind.
    var canBeWoken = true
    /// How often it was woken although nothing was free.
    var probes = 0
    /// When it is due if something is free, and when otherwise.
    var wakeAt: Duration
    var verifyAt: Duration

    /// Schedules the next visit. Call this before the controller is read, which can fail.
    mutating func beginVisit(isFree: Bool, now: Duration) {
      verifyAt = isFree ? retryTime(now) : now + WakeQueue.verificationInterval
      if isFree { wakeAt = verifyAt }
    }

    /// Returns whether to wake a controller that still lacks Pods.
    ///
    /// - Parameter admitsWaiters: Whether its Pods are admitted even if nothing is free.
    mutating func takeWake(isFree: Bool, admitsWaiters: Bool, now: Duration) -> Bool {
      if isFree || admitsWaiters {
        verifyAt = retryTime(now)
        return true
      }
      if wantsKey { return false }
      // The only purpose of this wake is a refusal, which shows that the key is wanted.
      verifyAt = now + WakeQueue.probeBackoff.delay(forRetry: probes)
      probes += 1
      return true
    }

    /// The time between two wakes grows with the time that the controller has waited.
    private func retryTime(_ now: Duration) -> Duration {
      now + min(max((now - since) / 10, .seconds(2)), .seconds(8))
    }
  }

  private struct KeyQueue {
    var entries: [ControllerReference: Entry] = [:]
    var visitedAt = Duration.zero
    var postedAt: Duration?
  }

  /// Longer than the longest backoff of a controller, 1,000 seconds.
  private static let lifetime = Duration.seconds(1200)
  /// Nothing shows whether the creator of a bare Pod still wants it.
  private static let unverifiedLifetime = Duration.seconds(60)
  private static let maximumPerNamespace = 2000
  /// How often to confirm that a controller still lacks Pods, while nothing is free.
  private static let verificationInterval = Duration.seconds(10)
  private static let probeBackoff = Backoff(.seconds(10) ... .seconds(60))

  private var queues: [NamespacedKey: KeyQueue] = [:]
  private var countsByNamespace: [String: Int] = [:]

  var keys: Set<NamespacedKey> { Set(queues.keys) }

  /// The controllers that were refused because nothing was free.
  var refused: [ControllerReference] {
    queues.values.flatMap { $0.entries.values.filter(\.wantsKey).map(\.controller) }
  }

  /// Adds or refreshes an entry, unless its namespace has too many.
  ///
  /// - Parameter delay: The time that the controller needs to update its status.
  mutating func add(
    _ controller: ControllerReference, for key: NamespacedKey, wantsKey: Bool, delay: Duration,
    now: Duration
  ) {
    if queues[key]?.entries[controller] == nil {
      guard countsByNamespace[controller.namespace, default: 0] < Self.maximumPerNamespace else {
        return
      }
      countsByNamespace[controller.namespace, default: 0] += 1
      queues[key, default: KeyQueue()].entries[controller] = Entry(
        controller: controller, since: now, seenAt: now, wakeAt: now, verifyAt: now)
    }
    update(controller, for: key) { entry in
      entry.seenAt = now
      // A controller can be created again under the same name.
      entry.canBeWoken = !controller.kind.isEmpty
      entry.wantsKey = entry.wantsKey || wantsKey
      entry.wakeAt = max(entry.wakeAt, now + delay)
      entry.verifyAt = max(entry.verifyAt, now + delay)
    }
  }

  mutating func update(
    _ controller: ControllerReference, for key: NamespacedKey, _ change: (inout Entry) -> Void
  ) {
    guard var entry = queues[key]?.entries[controller] else { return }
    change(&entry)
    queues[key]?.entries[controller] = entry
  }

  mutating func remove(
    _ controller: ControllerReference, for key: NamespacedKey, if isDone: (Entry) -> Bool
  ) {
    guard queues[key]?.entries[controller].map(isDone) == true else { return }
    queues[key]?.entries[controller] = nil
    if queues[key]?.entries.isEmpty == true { queues[key] = nil }
    let count = countsByNamespace[controller.namespace, default: 1] - 1
    countsByNamespace[controller.namespace] = count > 0 ? count : nil
  }

  /// Drops the expired entries, and returns the keys that have gone longest without a visit.
  /// Namespaces take turns.
  mutating func takeKeys(_ limit: Int, now: Duration) -> [NamespacedKey] {
    for (key, queue) in queues {
      for controller in queue.entries.keys {
        remove(controller, for: key) {
          now - $0.seenAt >= ($0.canBeWoken ? Self.lifetime : Self.unverifiedLifetime)
        }
      }
    }
    let ranked = Dictionary(grouping: queues, by: \.key.namespace).values.flatMap { queues in
      queues.sorted { $0.value.visitedAt < $1.value.visitedAt }.enumerated()
    }
    let sorted = ranked.sorted {
      ($0.offset, $0.element.value.visitedAt) < ($1.offset, $1.element.value.visitedAt)
    }
    let keys = sorted.prefix(limit).map(\.element.key)
    for key in keys { queues[key]?.visitedAt = now }
    return keys
  }

  /// The entries to look at now, oldest first: one for each vacancy, or else one.
  func due(for key: NamespacedKey, vacancies: Int, now: Duration) -> [Entry] {
    let due = (queues[key]?.entries ?? [:]).values.filter {
      $0.canBeWoken && (vacancies > 0 ? $0.wakeAt : $0.verifyAt) <= now
    }
    return Array(due.sorted { $0.since < $1.since }.prefix(max(vacancies, 1)))
  }

  /// Returns whether the key's holders must be told again that a Pod wants it.
  mutating func takeNotice(for key: NamespacedKey, now: Duration) -> Bool {
    guard let queue = queues[key], queue.entries.values.contains(where: \.wantsKey),
      queue.postedAt.map({ now - $0 >= Notice.interval }) ?? true
    else { return false }
    queues[key]?.postedAt = now
    return true
  }
}
