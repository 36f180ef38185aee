import Logging
import NIOCore
import Redis

/// Keeps the primary and replica addresses of one worker (event loop) in step with Redis Sentinel.
///
/// Every sentinel is polled once a second, and at once when it publishes a failover event. While no
/// sentinel is reachable, the last known addresses stay in use. See
/// https://redis.io/docs/latest/develop/reference/sentinel-clients.
final class SentinelDiscovery {
  /// The longest time for which commands wait for a promotion that a sentinel has announced.
  private static let failoverWaitLimit = TimeAmount.seconds(5)
  /// Calls of ``tick()`` for which the first report, which may be stale, waits for other sentinels.
  private static let startupTicks = 8

  private unowned let worker: ProxyWorker
  private let configuration: SentinelConfiguration
  private let credentials: ReloadingCredentials
  private var sentinelEndpoints: EndpointSet
  private var isResolving = false
  private var links: [SocketAddress: SentinelLink] = [:]
  private var view = SentinelView()
  private var failoverDeadline = NIODeadline.distantPast
  private var ticksSinceFirstReport = 0
  private var defersUpdates = false

  init(_ configuration: SentinelConfiguration, worker: ProxyWorker) {
    self.configuration = configuration
    self.worker = worker
    credentials = ReloadingCredentials(
      configuration.credentials, files: configuration.credentialFiles, logger: worker.logger)
    sentinelEndpoints = EndpointSet(configuration.addresses, near: [])
  }

  var knowsPrimary: Bool { view.primary != nil }

  /// Whether commands are held back because the primary is about to be replaced. It would
  /// acknowledge writes that its successor never receives.
  var isFailingOver: Bool { view.isPromoting && worker.now < failoverDeadline }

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
          worker: worker, onPollFinished: { [weak self] in self?.update() })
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
      && sentinelEndpoints.resolvedAt + .seconds(1) <= worker.now
    guard !isResolving, isDue || !sentinelEndpoints.isFresh(at: worker.now) else { return }
    isResolving = true
    let isFirst = sentinelEndpoints.resolvedAt == .distantPast
    worker.resolver.lookUp(sentinelEndpoints.configuredAddresses, worker.eventLoop).assumeIsolated()
      .whenComplete {
        [self] result in
        isResolving = false
        sentinelEndpoints.update((try? result.get()) ?? [], at: worker.now)
        if isFirst, sentinelEndpoints.addresses.isEmpty {
          worker.logger.warning("No name in --sentinel-address can be resolved")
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
      isPrimaryDown: worker.isPrimaryDown)
    if view.replicas != previousView.replicas, worker.options.addresses(.reader).isEmpty {
      worker.endpoints[.reader] = EndpointSet(
        view.replicas, near: worker.options.topology.nearRanges)
    }
    if let primary = view.primary, primary != previousView.primary {
      if previousView.primary != nil { worker.metrics.primaryChanges += 1 }
      worker.logger.notice("The sentinels report a new primary", metadata: ["server": "\(primary)"])
      worker.endpoints[.primary] = EndpointSet([primary], near: [])
      worker.monitor.abandonPrimary(closing: { _ in true }, retiring: { _ in false })
      worker.monitor.primaryFound()
    } else if view.isPromoting, !previousView.isPromoting {
      worker.logger.notice("A failover has started; commands wait for the new primary")
      failoverDeadline = worker.now + Self.failoverWaitLimit
      worker.monitor.abandonPrimary(closing: { _ in false }, retiring: { _ in true })
    }
    worker.monitor.resumePostponed()
  }
}
