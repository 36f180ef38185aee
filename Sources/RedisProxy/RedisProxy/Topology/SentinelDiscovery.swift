import Logging
import NIOCore
import Redis

/// Keeps a worker's primary and replica addresses in step with Redis Sentinel.
///
/// Every sentinel is polled once a second, and at once when it publishes a failover event. While
/// no sentinel is reachable, the last known addresses stay in use.
/// See https://redis.io/docs/latest/develop/reference/sentinel-clients.
final class SentinelDiscovery {
  /// The longest time for which commands wait for a promotion that a sentinel has announced.
  private static let failoverWaitLimit = TimeAmount.seconds(5)
  /// Ticks for which the first report waits for the other sentinels, since it may be stale.
  private static let startupTicks = 8

  private unowned let worker: ProxyWorker
  private let configuration: SentinelConfiguration
  private let credentials: ReloadingCredentials
  private var servers: EndpointSet
  private var isResolving = false
  private var links: [SocketAddress: SentinelLink] = [:]
  private var view = SentinelView()
  private var failoverDeadline = NIODeadline.distantPast
  private var ticksSinceFirstReport = 0
  private var isSuspended = false

  init(_ configuration: SentinelConfiguration, worker: ProxyWorker) {
    self.configuration = configuration
    self.worker = worker
    credentials = ReloadingCredentials(
      configuration.credentials, files: configuration.credentialFiles, logger: worker.logger)
    servers = EndpointSet(configuration.addresses, near: [])
  }

  var knowsPrimary: Bool { view.primary != nil }

  /// Whether commands are held back because the primary is about to be replaced. It would
  /// acknowledge writes that its successor never receives.
  var isFailingOver: Bool { view.isPromoting && worker.now < failoverDeadline }

  func tick() {
    resolveIfStale()
    isSuspended = true
    for address in Array(links.keys) where !servers.contains(address) {
      links.removeValue(forKey: address)?.close()
    }
    for address in servers.addresses {
      guard let name = servers.name(of: address) else { continue }
      let link =
        links[address]
        ?? SentinelLink(
          address: address, name: name, configuration: configuration, credentials: credentials,
          worker: worker, onResult: { [weak self] in self?.update() })
      links[address] = link
      link.tick()
    }
    isSuspended = false
    if links.values.contains(where: { $0.report != nil }) { ticksSinceFirstReport += 1 }
    update()
  }

  func close() {
    isSuspended = true
    for link in links.values { link.close() }
  }

  private func resolveIfStale() {
    // Without any address, retry every second instead of waiting for the cache to expire.
    let isDue = servers.addresses.isEmpty && servers.resolvedAt + .seconds(1) <= worker.now
    guard !isResolving, isDue || !servers.isFresh(at: worker.now) else { return }
    isResolving = true
    let isFirst = servers.resolvedAt == .distantPast
    worker.resolver.lookUp(servers.names, worker.eventLoop).assumeIsolated().whenComplete {
      [self] result in
      isResolving = false
      servers.update((try? result.get()) ?? [], at: worker.now)
      if isFirst, servers.addresses.isEmpty {
        worker.logger.warning("No name in --sentinel-address can be resolved")
      }
    }
  }

  private func update() {
    guard !isSuspended else { return }
    let isIncomplete = links.values.contains { $0.isWaiting && $0.report == nil }
    if !knowsPrimary, isIncomplete, ticksSinceFirstReport < Self.startupTicks { return }
    let before = view
    view.update(
      links.values.compactMap(\.report), sentinels: max(links.count, servers.names.count),
      isPrimaryDown: worker.isPrimaryDown)
    if view.replicas != before.replicas, worker.configuration.addresses(.reader).isEmpty {
      worker.endpoints[.reader] = EndpointSet(view.replicas, near: worker.configuration.nearRanges)
    }
    if let primary = view.primary, primary != before.primary {
      if before.primary != nil { worker.metrics.primaryChanges += 1 }
      worker.logger.notice("The sentinels report a new primary", metadata: ["server": "\(primary)"])
      worker.endpoints[.primary] = EndpointSet([primary], near: [])
      worker.monitor.abandonPrimary(closing: { _ in true }, retiring: { _ in false })
      worker.monitor.primaryFound()
    } else if view.isPromoting, !before.isPromoting {
      worker.logger.notice("A failover has started; commands wait for the new primary")
      failoverDeadline = worker.now + Self.failoverWaitLimit
      worker.monitor.abandonPrimary(closing: { _ in false }, retiring: { _ in true })
    }
    worker.monitor.resumePostponed()
  }
}
