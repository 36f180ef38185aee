import Logging
import NIOCore
import Redis
import RedisUpstream

/// Keeps the primary and replica addresses of one event loop in step with Redis Sentinel.
///
/// Every sentinel is polled once a second, and at once when it publishes a failover event. While no
/// sentinel is reachable, the last known addresses stay in use. See
/// https://redis.io/docs/latest/develop/reference/sentinel-clients.
final class SentinelDiscovery {
  /// The longest time for which commands wait for a promotion that a sentinel has announced.
  private static let failoverWaitLimit = TimeAmount.seconds(5)
  /// Calls of ``tick()`` for which the first report, which may be stale, waits for other sentinels.
  private static let startupTicks = 8

  private unowned let monitor: ServerMonitor
  private unowned let manager: UpstreamManager
  private let configuration: SentinelOptions
  private let credentials: ReloadingCredentials
  private var sentinelEndpoints: EndpointSet
  private var isResolving = false
  private var links: [SocketAddress: SentinelLink] = [:]
  private var view = SentinelView()
  private var failoverDeadline = NIODeadline.distantPast
  private var ticksSinceFirstReport = 0
  private var defersUpdates = false

  init(_ configuration: SentinelOptions, monitor: ServerMonitor) {
    self.configuration = configuration
    self.monitor = monitor
    manager = monitor.manager
    credentials = ReloadingCredentials(sentinels: configuration, logger: manager.logger)
    sentinelEndpoints = EndpointSet(configuration.addresses, near: [])
  }

  var knowsPrimary: Bool { view.primary != nil }

  /// Whether commands are held back because the primary is about to be replaced. It would
  /// acknowledge writes that its successor never receives.
  var isFailingOver: Bool { view.isPromoting && manager.now < failoverDeadline }

  /// Keeps one link to each sentinel and lets it poll. ``ServerMonitor`` calls this every 250 ms.
  func tick() {
    resolveIfStale()
    defersUpdates = true
    for address in Array(links.keys) where !sentinelEndpoints.contains(address) {
      links.removeValue(forKey: address)?.close()
    }
    for address in sentinelEndpoints.addresses {
      guard let configuredAddress = sentinelEndpoints.configuredAddress(of: address) else {
        continue
      }
      let link =
        links[address]
        ?? SentinelLink(
          address: address, configuredAddress: configuredAddress, configuration: configuration,
          credentials: credentials,
          monitor: monitor, onPollFinished: { [weak self] in self?.update() })
      links[address] = link
      link.tick()
    }
    defersUpdates = false
    if links.values.contains(where: { $0.report != nil }) { ticksSinceFirstReport += 1 }
    update()
  }

  func close() {
    defersUpdates = true
    for link in links.values { link.close() }
  }

  private func resolveIfStale() {
    // Without any address, retry every second instead of waiting for the cache to expire.
    let isDue =
      sentinelEndpoints.addresses.isEmpty
      && sentinelEndpoints.resolvedAt + .seconds(1) <= manager.now
    guard !isResolving, isDue || !sentinelEndpoints.isFresh(at: manager.now) else { return }
    isResolving = true
    let isFirst = sentinelEndpoints.resolvedAt == .distantPast
    manager.resolver.lookUp(sentinelEndpoints.configuredAddresses, manager.eventLoop)
      .assumeIsolated()
      .whenComplete {
        [self] result in
        isResolving = false
        sentinelEndpoints.update((try? result.get()) ?? [], at: manager.now)
        if isFirst, sentinelEndpoints.addresses.isEmpty {
          manager.logger.warning("No name in --sentinel-address can be resolved")
        }
      }
  }

  private func update() {
    guard !defersUpdates else { return }
    let isIncomplete = links.values.contains { $0.isAwaitingReply && $0.report == nil }
    if !knowsPrimary, isIncomplete, ticksSinceFirstReport < Self.startupTicks { return }
    let previousView = view
    view.update(
      links.values.compactMap(\.report),
      sentinels: max(links.count, sentinelEndpoints.configuredAddresses.count),
      isPrimaryDown: manager.isPrimaryDown)
    if view.replicas != previousView.replicas, manager.options.addresses(.reader).isEmpty {
      manager.endpoints[.reader] = EndpointSet(
        view.replicas, near: manager.options.topology.nearRanges)
    }
    if let primary = view.primary, primary != previousView.primary {
      if previousView.primary != nil { manager.metrics.primaryChanges += 1 }
      manager.logger.notice(
        "The sentinels report a new primary", metadata: ["server": "\(primary)"])
      manager.endpoints[.primary] = EndpointSet([primary], near: [])
      monitor.abandonPrimary(closing: { _ in true }, retiring: { _ in false })
      monitor.primaryFound()
    } else if view.isPromoting, !previousView.isPromoting {
      manager.logger.notice("A failover has started; commands wait for the new primary")
      failoverDeadline = manager.now + Self.failoverWaitLimit
      monitor.abandonPrimary(closing: { _ in false }, retiring: { _ in true })
    }
    monitor.resumePostponed()
  }
}
