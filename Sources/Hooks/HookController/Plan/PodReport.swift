import Coordination
import HookFacts
import Kubernetes

/// What an Event about a Pod says. ``PodEventReporter`` has the words.
enum PodReport: Sendable, Equatable {
  case acquired
  case lost
  case waiting(behind: [Holder])
  case deferred(behind: UnguardedPods)
  /// The Pod waits for the Pods of other workloads.
  case delayed(by: UnguardedHolders)
  /// The sidecar runs, but the store does not know it.
  case cutOff
  /// It is cut off because it trusts none of the webhook's present CAs.
  case obsoleteCA
  /// The Pod has passed its lock or permit on, because its application could not run.
  case gaveWay
  case released
  case evicted
  /// The Pod may have kept data from before another Pod had the lock.
  case outdated(Remedy)
  /// - Parameter isExempt: Whether a restart would not guard the Pod either.
  case noSidecar(isExempt: Bool)
  /// A Pod or a workload of this kind names the key or the opt-in, but the Pod does not opt in.
  case notOptedIn(BuiltInKind)
  /// The container runtime hides the supervisors from the sidecar.
  case hiddenFromSidecar

  /// What the webhook does about an outdated Pod.
  enum Remedy: Sendable { case delete, fail, none }

  /// How often the reason for a wait is repeated. The API server keeps an Event for an hour.
  static let repeatInterval = Duration.seconds(1800)

}
