import Coordination

/// Which Pods held what at one moment, so that the next one tells who has left.
struct HolderList: Sendable {
  private struct Entry: Hashable {
    let key: NamespacedKey
    let podUID: String
  }

  private var pods: [Entry: (name: String, leaseEnd: Duration?)] = [:]
  /// Keys of which not all holders are known.
  private var vague: Set<NamespacedKey> = []
  private let time: Duration

  /// Whoever left in a longer time may have done so at any moment of it.
  private static let longest = Duration.seconds(10)

  /// - Parameter now: on the store's clock.
  init(_ reports: [some KeyReport], lifetime: Duration, at now: Duration) {
    time = now
    for report in reports {
      let holdings = report.holdings(lifetime: lifetime)
      if holdings.count < report.holderCount { vague.insert(report.key) }
      for (holder, timeLeft) in holdings {
        // A claim only changes its name when a sidecar takes it over.
        guard let holder, let podUID = holder.podUID else { continue }
        pods[Entry(key: report.key, podUID: podUID)] = (
          holder.displayName, timeLeft.map { now + $0 }
        )
      }
    }
  }

  /// - Parameter seconds: since 1970.
  func departures(since last: HolderList, at seconds: Int) -> [OperatorPage.Event] {
    guard time - last.time <= Self.longest else { return [] }
    return last.pods.filter { pods[$0.key] == nil && !vague.contains($0.key.key) }.map {
      let isOver = $0.value.leaseEnd.map { $0 <= time } ?? false
      return OperatorPage.Event(
        kind: .released, time: seconds, pod: $0.value.name, key: $0.key.key.description,
        reason: isOver ? "without a sign of life its lease ran out" : nil)
    }
  }
}
