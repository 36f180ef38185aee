import Coordination
import ServiceKit

extension HookView {
  /// Of one key's holders or waiting Pods in a list of many keys, and alone.
  private static var podLimits: (among: Int, alone: Int) { (5, 1000) }

  func page(of sight: Sight, _ query: ViewQuery) -> OperatorPage {
    let wallClock = WallClock.now.seconds
    var page = OperatorPage(
      component: names.component, subject: subject, replica: names.replica, now: wallClock)
    page.query = query
    page.fault = sight.fault(at: time.now)
    page.servers = sight.servers.map { OperatorPage.Server(name: $0.name, fault: $0.fault) }
    page.events = events.all
    guard let seenAt = sight.time else { return page }
    let now = time.now
    let matching = reports(of: sight, query)
    let limit = matching.count == 1 ? Self.podLimits.alone : Self.podLimits.among
    page.contents = OperatorPage.Contents(
      age: Int((now - seenAt).components.seconds),
      keys: matching.prefix(query.limit).map {
        entry($0, seenAt: seenAt, now: now, wallClock: wallClock, podLimit: limit)
      },
      matching: matching.count, total: sight.total,
      holders: sight.reports.reduce(0) { $0 + $1.holderCount },
      waiting: sight.reports.reduce(0) { $0 + $1.waitingCount })
    return page
  }

  /// All that a query lets through, whatever its limit.
  func reports(of sight: Sight, _ query: ViewQuery) -> [Report] {
    if query.key == nil, query.filter == nil { return sight.reports }
    return sight.reports.filter { query.matches($0.key.description) }
  }

  private func entry(
    _ report: Report, seenAt: Duration, now: Duration, wallClock: Int, podLimit: Int
  ) -> OperatorPage.Key {
    let holdings = report.holdings(lifetime: lifetime)
    let holders = holdings.prefix(podLimit).map { holder, timeLeft in
      var pod = Self.pod(holder, wallClock)
      pod.isStarting = holder != nil && holder?.podUID == nil
      pod.leaseLeft = timeLeft.map { Int(max($0 - (now - seenAt), .zero).components.seconds) }
      return pod
    }
    return OperatorPage.Key(
      namespace: report.key.namespace, name: report.key.key, fencingToken: report.fencingNumber,
      usage: report.usage(history, at: now),
      holders: .init(holders, of: report.holderCount),
      waiting: .init(
        report.line.prefix(podLimit).map { Self.pod($0, wallClock) }, of: report.waitingCount))
  }

  private static func pod(_ holder: Holder?, _ now: Int) -> OperatorPage.Pod {
    var pod = OperatorPage.Pod(name: holder?.displayName ?? "(no name)")
    pod.node = holder?.node
    pod.age = holder.map { max(now - $0.since, 0) }
    return pod
  }
}
