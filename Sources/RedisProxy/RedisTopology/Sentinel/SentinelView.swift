import Redis

/// What one Redis Sentinel reports about the primary and its replicas.
struct SentinelReport: Hashable {
  private static let replicaLimit = 64

  var primary: RedisAddress
  /// `config-epoch`, which grows with each failover; 0 if the sentinel does not disclose it.
  var epoch: Int64 = 0
  /// The sentinel leads a failover and has not seen the promotion yet.
  var isPromoting = false
  /// The replicas that the sentinel can reach.
  var replicas: [RedisAddress] = []
}

extension SentinelReport {
  /// Parses the replies to `SENTINEL MASTER`, `GET-MASTER-ADDR-BY-NAME` and `REPLICAS`.
  ///
  /// The address in `master` is not used: until a failover ends, the leading sentinel reports the
  /// old address there, together with the new epoch.
  init?(master: RESPValue, address: RESPValue, replicas: RESPValue) {
    guard let parts = address.array, parts.count == 2,
      let primary = Self.address(host: parts[0], port: parts[1])
    else { return nil }
    let state = master["failover-state"]?.string ?? ""
    let reachable = (replicas.array ?? []).prefix(Self.replicaLimit).filter { replica in
      !(replica["flags"]?.string ?? "").split(separator: ",").contains("s_down")
    }
    self.init(
      primary: primary, epoch: master["config-epoch"]?.integer ?? 0,
      isPromoting: ["select_slave", "send_slaveof_noone", "wait_promotion"].contains(state),
      replicas: reachable.compactMap { Self.address(host: $0["ip"], port: $0["port"]) })
  }

  private static func address(host: RESPValue?, port: RESPValue?) -> RedisAddress? {
    guard let host = host?.string, (1...253).contains(host.utf8.count),
      let port = port?.integer, (1...65535).contains(port)
    else { return nil }
    return RedisAddress(host: host, port: Int(port))
  }
}

/// Decides which server is the primary from the reports of several sentinels, which may be stale.
///
/// The highest epoch (Sentinel's failover counter) wins, as it does among the sentinels themselves.
struct SentinelView {
  private(set) var primary: RedisAddress?
  private(set) var replicas: [RedisAddress] = []
  /// Whether a replica is being promoted to replace `primary`.
  private(set) var isPromoting = false
  private var epoch: Int64 = 0

  /// - Parameters:
  ///   - reports: The latest report of each sentinel that is reachable.
  ///   - sentinels: The number of configured sentinels.
  mutating func update(_ reports: [SentinelReport], sentinels: Int, isPrimaryDown: Bool) {
    let highest = reports.map(\.epoch).max()
    let newest = reports.filter { $0.epoch == highest }
    let current = primary
    func rank(_ report: SentinelReport) -> (votes: Int, isCurrent: Int) {
      (newest.filter { $0.primary == report.primary }.count, report.primary == current ? 1 : 0)
    }
    if let best = newest.max(by: { rank($0) < rank($1) }),
      accepts(best, votes: rank(best).votes, of: sentinels, isPrimaryDown: isPrimaryDown)
    {
      primary = best.primary
      epoch = best.epoch
    }
    let accepted = primary
    let agreeing = reports.filter { $0.primary == accepted }
    isPromoting = agreeing.contains(where: \.isPromoting)
    guard !agreeing.isEmpty else { return }
    replicas = Set(agreeing.flatMap(\.replicas)).filter { $0 != accepted }
      .sorted { $0.description < $1.description }
  }

  /// Epochs restart at 0 when the sentinels lose their state or are reconfigured, so an epoch that
  /// is not newer can be right too. It needs more evidence.
  private func accepts(
    _ report: SentinelReport, votes: Int, of sentinels: Int, isPrimaryDown: Bool
  ) -> Bool {
    if primary == nil || report.epoch > epoch { return true }
    guard votes * 2 > sentinels else { return false }
    let isUnanimous = sentinels > 1 && votes == sentinels
    return report.primary == primary || report.epoch == epoch || isPrimaryDown || isUnanimous
  }
}
