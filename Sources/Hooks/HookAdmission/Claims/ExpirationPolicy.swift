import Coordination
import PodContract
import PodInjection

/// Fits the expiration and the outage tolerance that a Pod asks for its lock to what the store allows.
struct ExpirationPolicy: Sendable {
  /// Below this many seconds, a busy node or a slow store can make a healthy Pod lose its lock.
  private static let minimumSafeExpiration = 10
  /// Below this many seconds, a restart of the API server can outlast a lock in a Lease.
  private static let minimumLeaseExpiration = 60
  /// Above this many seconds, an expiration has probably been taken for a limit on the run time.
  private static let longExpiration = 3600
  /// A tolerance must exceed the expiration by this many seconds, or no promise would fit into it.
  private static let minimumToleranceGain = 15

  let traits: StoreTraits
  /// In seconds.
  let maximumTolerance: Int

  func terms(for annotations: PodAnnotations) -> LockTerms {
    LockTerms(
      expirationSeconds: min(annotations.expiration, traits.maximumExpiration ?? .max),
      toleranceSeconds: tolerance(for: annotations))
  }

  func warnings(for annotations: PodAnnotations) -> [String] {
    [expirationWarning(for: annotations), toleranceWarning(for: annotations)].compactMap(\.self)
  }

  private func tolerance(for annotations: PodAnnotations) -> Int {
    let seconds = min(annotations.tolerance ?? .max, traits.needsAPIServer ? maximumTolerance : 0)
    return seconds >= annotations.expiration + Self.minimumToleranceGain ? seconds : 0
  }

  private func toleranceWarning(for annotations: PodAnnotations) -> String? {
    let granted = tolerance(for: annotations)
    guard let wanted = annotations.tolerance, wanted != granted else { return nil }
    let reason =
      if !traits.needsAPIServer {
        "with Redis and etcd, holders do not need the API server"
      } else if wanted > maximumTolerance {
        "the webhook allows at most \(maximumTolerance)"
      } else {
        "it must exceed the expiration by \(Self.minimumToleranceGain) or more"
      }
    return "outage-tolerance \(wanted) is reduced to \(granted): \(reason)"
  }

  private func expirationWarning(for annotations: PodAnnotations) -> String? {
    let expiration = annotations.expiration
    let advice =
      "it is the delay of a failover, not a limit on the run time, so 60 is usually right"
    if let maximum = traits.maximumExpiration, expiration > maximum {
      return "expiration \(expiration) is reduced to \(maximum), the maximum with Leases; \(advice)"
    }
    if expiration > Self.longExpiration { return "expiration \(expiration) is long: \(advice)" }
    if traits.needsAPIServer, expiration < Self.minimumLeaseExpiration,
      tolerance(for: annotations) == 0
    {
      return
        "expiration \(expiration) is short for Leases: a brief outage of the API server stops the "
        + "Pod; use \(Self.minimumLeaseExpiration) or more, or Redis or etcd"
    }
    guard expiration < Self.minimumSafeExpiration else { return nil }
    return "expiration \(expiration) is below \(Self.minimumSafeExpiration): "
      + "a slow node or store can make a healthy Pod lose its lock"
  }
}
