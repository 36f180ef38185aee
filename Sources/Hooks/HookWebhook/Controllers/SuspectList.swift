import Kubernetes
import PodContract
import PodInjection

/// A ReplicaSet, Job or other controller that may be unable to create its Pods.
struct Suspect: Sendable {
  /// Why and since when a controller may need to be woken.
  struct Wait: Sendable {
    /// When it began to wait, or last had a Pod admitted.
    var since: Duration
    /// When the webhook last refused one of its Pods, or another cause made it wait.
    var renewedAt: Duration
    /// The controller needs until then to update its status.
    var notBefore: Duration
    /// Whether a Pod was refused because nothing was free.
    var wantsKey: Bool
  }

  /// How long a controller that cannot be read is believed to want its Pod, like the creator of a bare
  /// Pod.
  static let unverifiedLifetime = Duration.seconds(60)

  /// When there was last news of it.
  var seenAt: Duration
  /// That of its last admission. Nil if this replica has seen none.
  var outcome: AdmissionOutcome?
  /// Nil if waking it would not help.
  var wait: Wait?
  /// Whether a lack of Pods is worth reporting. A Job pauses by itself after it has lost a Pod.
  var isReported = true
}

/// The suspects that one replica has heard of, by key. Bare Pods share a controller with an empty kind,
/// and controllers with invalid annotations an empty key.
struct SuspectList: Sendable {
  /// The most suspects of a namespace, and the number from which it gets only those that wait.
  private static let maximumPerNamespace = 2000
  private static let maximumWithoutWait = 200

  private(set) var byKey: [NamespacedKey: [WorkloadReference: Suspect]] = [:]
  private var countsByNamespace: [String: Int] = [:]

  /// The controllers that were refused because nothing was free.
  var refused: [WorkloadReference] {
    byKey.values.joined().filter { $0.value.wait?.wantsKey == true }.map(\.key)
  }

  /// Takes note of an admission that was no dry run.
  mutating func record(
    _ outcome: AdmissionOutcome, of controller: WorkloadReference, for key: NamespacedKey,
    now: Duration
  ) {
    // Jobs come and go too fast to be read for nothing.
    let isNews = controller.kind != "Job" || !outcome.isAllowed
    if [.taken, .exhausted, .storeUnavailable].contains(outcome) {
      add(controller, for: key, waitingFor: .seconds(1), now: now)
      if outcome != .storeUnavailable { byKey[key]?[controller]?.wait?.wantsKey = true }
    } else if controller.kind.isEmpty {
      if outcome == .granted { remove(controller, for: key, seenUntil: now) }
    } else if isNews {
      add(controller, for: key, now: now)
    }
    if isNews { byKey[key]?[controller]?.outcome = outcome }
    // Others go first, in case a later step refuses its Pods again and again.
    if outcome == .granted { byKey[key]?[controller]?.wait?.since = now }
  }

  /// Adds or refreshes a suspect, unless its namespace has too many.
  ///
  /// - Parameter delay: The time that the controller needs to update its status. Nil if waking it would
  ///   not help.
  mutating func add(
    _ controller: WorkloadReference, for key: NamespacedKey, waitingFor delay: Duration? = nil,
    isReported: Bool = true, now: Duration
  ) {
    let known = byKey[key]?[controller]
    if known == nil {
      let limit = delay == nil ? Self.maximumWithoutWait : Self.maximumPerNamespace
      guard countsByNamespace[controller.namespace, default: 0] < limit else { return }
      countsByNamespace[controller.namespace, default: 0] += 1
    }
    var wait = known?.wait
    if let delay {
      wait = Suspect.Wait(
        since: wait?.since ?? now, renewedAt: now,
        notBefore: max(wait?.notBefore ?? now, now + delay),
        wantsKey: wait?.wantsKey ?? false)
    }
    byKey[key, default: [:]][controller] = Suspect(
      seenAt: now, outcome: known?.outcome, wait: wait,
      isReported: isReported || known?.isReported == true)
  }

  /// Removes a suspect, unless there has been news of it after `seenUntil`.
  mutating func remove(
    _ controller: WorkloadReference, for key: NamespacedKey, seenUntil: Duration
  ) {
    guard let suspect = byKey[key]?[controller], suspect.seenAt <= seenUntil else { return }
    byKey[key]?[controller] = nil
    if byKey[key]?.isEmpty == true { byKey[key] = nil }
    let count = countsByNamespace[controller.namespace, default: 1] - 1
    countsByNamespace[controller.namespace] = count > 0 ? count : nil
  }
}
