import Coordination
import PodContract

/// The data about one lock or semaphore that the webhook's status page shows.
protocol KeyReport: StatusReport {
  var waitingCount: Int { get }
  var holderCount: Int { get }
  /// The known holders, each with the time until its lock or permit expires unless it is renewed.
  ///
  /// - Parameter permitLifetime: How long a permit lasts after a heartbeat.
  func holdings(permitLifetime: Duration) -> [(holder: Holder?, timeLeft: Duration?)]
  var fencingToken: UInt64? { get }
  var witnessState: WitnessState? { get }
  func usage(_ history: PermitHistory?, at now: Duration) -> OperatorPage.Usage?
}

extension LockReport: KeyReport {
  var waitingCount: Int { waiters.count }
  var holderCount: Int { snapshot.owner == nil ? 0 : 1 }

  func holdings(permitLifetime: Duration) -> [(holder: Holder?, timeLeft: Duration?)] {
    snapshot.owner.map { [($0.record.holder, $0.timeLeft)] } ?? []
  }

  func usage(_ history: PermitHistory?, at now: Duration) -> OperatorPage.Usage? { nil }
}

extension SemaphoreReport: KeyReport {
  var holderCount: Int { counts.inFlight }
  var fencingToken: UInt64? { nil }
  var witnessState: WitnessState? { nil }

  func holdings(permitLifetime: Duration) -> [(holder: Holder?, timeLeft: Duration?)] {
    permits.map { ($0.holder, permitLifetime - $0.heartbeatAge) }
  }

  func usage(_ history: PermitHistory?, at now: Duration) -> OperatorPage.Usage? {
    OperatorPage.Usage(
      inUse: counts.inFlight, length: counts.length,
      history: history?.values(of: key, at: now) ?? [], stepAge: PermitHistory.stepAge(at: now))
  }
}

extension KeyReport {
  /// When the oldest holder acquired, as Unix time in seconds.
  var since: Int { holdings(permitLifetime: .zero).compactMap(\.holder?.since).min() ?? .max }

  /// The display order: keys with waiters first, then by oldest holder, then by name.
  static func isBefore(_ left: Self, _ right: Self) -> Bool {
    if (left.waitingCount > 0) != (right.waitingCount > 0) { return left.waitingCount > 0 }
    let leftSince = left.since
    let rightSince = right.since
    return leftSince == rightSince
      ? left.key.description < right.key.description : leftSince < rightSince
  }
}
