import Logging
import NIOCore

/// The connections of one kind that clients share, and the clients that wait for one.
final class SharedConnectionPool {
  /// How long a read waits for a replica's first connection.
  private static let replicaWaitLimit = TimeAmount.milliseconds(250)
  /// Up to this many connections are opened so that commands need not queue behind scripts.
  private static let connectionLimit = 4

  private let key: UpstreamKey
  private unowned let worker: ProxyWorker

  /// Open ones that take commands, and those that only answer the ones they have.
  private(set) var all: [UpstreamConnection] = []
  private(set) var lastUse: NIODeadline
  private var waiters: [ClientHandler] = []
  private var isConnecting = false
  private var connectingSince = NIODeadline.distantPast
  private var failures = 0
  private var retryAt = NIODeadline.distantPast
  private var extraConnectionRetryAt = NIODeadline.distantPast
  private var rotation = 0

  init(key: UpstreamKey, worker: ProxyWorker) {
    self.key = key
    self.worker = worker
    lastUse = worker.now
  }

  var isUnused: Bool { all.isEmpty && waiters.isEmpty && !isConnecting }
  var hasSharable: Bool { all.contains(where: \.isSharable) }

  /// A connection that takes commands; clients are spread over those that there are.
  func select() -> UpstreamConnection? {
    lastUse = worker.now
    let available = all.filter(\.isAvailable)
    guard !available.isEmpty else { return leastDelayed() }
    rotation = (rotation + 1) % available.count
    return available[rotation]
  }

  /// The connection to queue on when all run scripts; nil if another one should be opened.
  ///
  /// A command behind a long script would get no `BUSY` reply, because the server does not read
  /// from the script's connection.
  private func leastDelayed() -> UpstreamConnection? {
    let sharable = all.filter(\.isSharable)
    guard sharable.count >= Self.connectionLimit || worker.now < extraConnectionRetryAt else {
      return nil
    }
    return sharable.max { $0.oldestCommandTime < $1.oldestCommandTime }
  }

  /// Whether a new connection may come soon, so that it is worth waiting for.
  var expectsConnectionSoon: Bool {
    failures == 0 && (!isConnecting || worker.now - connectingSince < Self.replicaWaitLimit)
  }

  /// Calls the client once there is a connection, or none can be had.
  func wait(_ client: ClientHandler) {
    waiters.append(client)
    connect()
    guard key.role == .reader else { return }
    // The primary can answer, too.
    worker.eventLoop.assumeIsolated().scheduleTask(in: Self.replicaWaitLimit) { [weak self] in
      guard let self, self.waiters.contains(where: { $0 === client }) else { return }
      self.waiters.removeAll { $0 === client }
      client.router.sharedWaitEnded(.reader, .unreachable("no replica responded in time"))
    }
  }

  /// Lets those go on who wait.
  private func wake(_ failure: UpstreamFailure? = nil) {
    for client in exchange(&waiters, with: []) { client.router.sharedWaitEnded(key.role, failure) }
  }

  /// Wakes the waiting clients if `upstream`, which was paused, is in this pool.
  func resumed(_ upstream: UpstreamConnection) {
    if all.contains(where: { $0 === upstream }) { wake() }
  }

  /// Lets the clients go on whose next command a replica can run.
  func wakeReads() {
    let reading = waiters.filter(\.router.route.mayUseReplica)
    waiters.removeAll(where: \.router.route.mayUseReplica)
    for client in reading { client.router.sharedWaitEnded(key.role, nil) }
  }

  /// Tells those who have waited for too long.
  private func failExpired(_ failure: UpstreamFailure) {
    let now = worker.now
    let late = waiters.filter { $0.router.route.waitDeadline <= now || $0.isClosed }
    waiters.removeAll { client in late.contains { $0 === client } }
    for client in late { client.router.sharedWaitEnded(key.role, failure) }
  }

  // MARK: Connecting

  /// Opens a connection unless that is under way.
  func connect() {
    guard !isConnecting else { return }
    isConnecting = true
    connectingSince = worker.now
    let delay = retryAt - worker.now
    guard delay <= .zero else {
      worker.eventLoop.assumeIsolated().scheduleTask(in: delay) { [weak self] in self?.attempt() }
      return
    }
    attempt()
  }

  private func attempt() {
    guard !worker.isClosed else { return }
    // Meanwhile a login may have brought one.
    if key.role == .primary, all.contains(where: \.isAvailable) {
      isConnecting = false
      return wake()
    }
    let used = all.filter(\.isAvailable).map(\.address)
    worker.connector.open(key, avoiding: used) { [weak self] result in
      guard let self else {
        try? result.get().close()
        return
      }
      self.isConnecting = false
      switch result {
      case .success(let upstream):
        self.logSuccess(upstream)
        self.failures = 0
        self.add(upstream)
      case .failure(let failure):
        self.failed(failure)
      }
    }
  }

  /// Takes an open connection for sharing.
  func add(_ upstream: UpstreamConnection) {
    lastUse = worker.now
    all.append(upstream)
    if key.role == .reader, worker.isPrimaryDown { worker.monitor.wakeReads() }
    if key.role == .primary, all.count == 1 { worker.refreshTable(key) }
    wake()
  }

  private func logSuccess(_ upstream: UpstreamConnection) {
    guard failures > 0 else { return }
    worker.logger.notice(
      "Reconnected to the server",
      metadata: ["upstream": "\(key.role.name)", "server": "\(upstream.address)"])
  }

  private func failed(_ failure: UpstreamFailure) {
    // One more server would have been good, that is all.
    guard !hasSharable else {
      if case .refused(let error) = failure, error.hasPrefix("BUSY") { return wake(failure) }
      extraConnectionRetryAt = worker.now + .seconds(1)
      return wake()
    }
    if failure.rejectsPassword, key.role == .primary, key.identity != .proxy {
      worker.disconnectClients(using: key)
    }
    failures += 1
    // Not for each of the attempts that follow.
    if failures == 1 {
      worker.logger.warning(
        "Cannot connect to the server",
        metadata: ["upstream": "\(key.role.name)", "reason": "\(failure.reason)"])
    }
    retryAt = worker.retryTime(afterFailures: failures)
    if case .refused = failure { return wake(failure) }
    if key.role == .reader { return wake(failure) }
    failExpired(failure)
    if !waiters.isEmpty { connect() }
  }

  // MARK: Maintenance

  /// A connection has ended by itself.
  func remove(_ upstream: UpstreamConnection) { all.removeAll { $0 === upstream } }

  func retire(where isOutdated: (UpstreamConnection) -> Bool) {
    for upstream in all where isOutdated(upstream) { upstream.retire() }
  }

  func performMaintenance(now: NIODeadline) {
    let configuration = worker.configuration
    // Clients that have a connection do not ask for one again.
    for upstream in all where upstream.wasUsed {
      upstream.wasUsed = false
      lastUse = now
    }
    retire { $0.retireAt <= now }
    for upstream in all { upstream.closeIfRetired() }
    // Clients that come back find the configured user's first connections still there.
    if key.identity != .proxy || key.database != 0, lastUse + configuration.maximumIdleTime <= now {
      retire(where: \.isIdle)
    }
    for upstream in all {
      guard let client = upstream.pausedBy, upstream.hasClients(besides: client),
        upstream.pausedSince + ReplyWriter.slowClientTimeout <= now
      else { continue }
      client.writer.closeSlowClient()
    }
    if hasSharable {
      wake()
    } else {
      failExpired(.unreachable("the server did not respond in time"))
    }
  }
}
