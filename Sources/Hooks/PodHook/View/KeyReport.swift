import Coordination

/// What the operator's view needs of a report.
protocol KeyReport: Sendable {
  var key: NamespacedKey { get }
  /// Who waits, the first first: the beginning of a long line.
  var line: [Holder] { get }
  var waitingCount: Int { get }
  var holderCount: Int { get }
  /// Those that the report knows, and until when each has what it holds without a sign of life.
  ///
  /// - Parameter lifetime: of a permit after a heartbeat.
  func holdings(lifetime: Duration) -> [(holder: Holder?, timeLeft: Duration?)]
  var fencingNumber: UInt64? { get }
  func usage(_ history: PermitHistory?, at now: Duration) -> OperatorPage.Usage?

  static func json(_ reports: [Self], now: Int) -> String
}

extension LockReport: KeyReport {
  var line: [Holder] { snapshot.line }
  var waitingCount: Int { snapshot.line.count }
  var holderCount: Int { snapshot.owner == nil ? 0 : 1 }
  var fencingNumber: UInt64? { snapshot.fencingToken == 0 ? nil : snapshot.fencingToken }

  func holdings(lifetime: Duration) -> [(holder: Holder?, timeLeft: Duration?)] {
    snapshot.owner.map { [($0.record.holder, $0.timeLeft)] } ?? []
  }

  func usage(_ history: PermitHistory?, at now: Duration) -> OperatorPage.Usage? { nil }
}

extension SemaphoreReport: KeyReport {
  var waitingCount: Int { max(counts.waiting, line.count) }
  var holderCount: Int { counts.inFlight }
  var fencingNumber: UInt64? { nil }

  func holdings(lifetime: Duration) -> [(holder: Holder?, timeLeft: Duration?)] {
    permits.map { ($0.holder, lifetime - $0.silence) }
  }

  func usage(_ history: PermitHistory?, at now: Duration) -> OperatorPage.Usage? {
    OperatorPage.Usage(
      inUse: counts.inFlight, length: counts.length,
      history: history?.values(of: key, at: now) ?? [])
  }
}

extension KeyReport {
  /// Since when the oldest holder has what it holds, in seconds since 1970.
  var since: Int { holdings(lifetime: .zero).compactMap(\.holder?.since).min() ?? .max }

  /// Waiting Pods first, then the oldest.
  static func isBefore(_ left: Self, _ right: Self) -> Bool {
    let (isFirst, isSecond) = (left.waitingCount > 0, right.waitingCount > 0)
    if isFirst != isSecond { return isFirst }
    let (one, other) = (left.since, right.since)
    return one == other ? left.key.description < right.key.description : one < other
  }
}
