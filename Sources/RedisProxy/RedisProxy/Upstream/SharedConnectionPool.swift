import Logging
import NIOCore

/// The Redis connections (upstreams) over which many clients pipeline their commands at once.
///
/// Clients queue while no connection is usable. A retiring connection accepts no new commands and
/// closes after its last reply.
final class SharedConnectionPool {
  /// How long a read waits for a replica's first connection.
  private static let replicaWaitLimit = TimeAmount.milliseconds(250)
  /// Up to this many connections are opened so that commands need not queue behind scripts.
  private static let connectionLimit = 4

  private let key: UpstreamKey
  private unowned let worker: ProxyWorker

  /// All open connections, including retiring ones.
  private(set) var connections: [UpstreamConnection] = []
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

  var isUnused: Bool { connections.isEmpty && waiters.isEmpty && !isConnecting }
  var hasSharable: Bool { connections.contains(where: \.isSharable) }

  /// Selects a connection round-robin. Returns nil if one has to be opened.
  func select() -> UpstreamConnection? {
    lastUse = worker.now
    let available = connections.filter(\.isAvailable)
    guard !available.isEmpty else { return leastDelayed() }
    rotation = (rotation + 1) % available.count
    return available[rotation]
  }

  /// The connection to queue on when all run scripts; nil if another one should be opened.
  ///
  /// A command behind a long script would get no `BUSY` reply, because the server does not read
  /// from the script's connection.
  private func leastDelayed() -> UpstreamConnection? {
    let sharable = connections.filter(\.isSharable)
    guard sharable.count >= Self.connectionLimit || worker.now < extraConnectionRetryAt else {
      return nil
    }
    return sharable.max { $0.oldestCommandTime < $1.oldestCommandTime }
  }

  /// Whether a connection is likely to be ready soon, so that a read should wait for it.
  var expectsConnectionSoon: Bool {
    failures == 0 && (!isConnecting || worker.now - connectingSince < Self.replicaWaitLimit)
  }

  /// Queues `client` until a connection is available, the server refuses, or the wait times out.
  func wait(_ client: ClientHandler) {
    waiters.append(client)
    connect()
    guard key.role == .reader else { return }
    // After a short wait the read falls back to the primary.
    worker.eventLoop.assumeIsolated().scheduleTask(in: Self.replicaWaitLimit) { [weak self] in
      guard let self, self.waiters.contains(where: { $0 === client }) else { return }
      self.waiters.removeAll { $0 === client }
      client.router.sharedWaitEnded(.reader, .unreachable("no replica responded in time"))
    }
  }

  /// Ends the wait of all queued clients.
  private func wake(_ failure: UpstreamFailure? = nil) {
    for client in exchange(&waiters, with: []) { client.router.sharedWaitEnded(key.role, failure) }
  }

  /// Wakes the waiting clients if `upstream`, which was paused, is in this pool.
  func resumed(_ upstream: UpstreamConnection) {
    if connections.contains(where: { $0 === upstream }) { wake() }
  }

  /// Wakes the clients whose next command can run on a replica.
  func wakeReads() {
    let reading = waiters.filter(\.router.route.mayUseReplica)
    waiters.removeAll(where: \.router.route.mayUseReplica)
    for client in reading { client.router.sharedWaitEnded(key.role, nil) }
  }

  private func failExpired(_ failure: UpstreamFailure) {
    let now = worker.now
    let expired = waiters.filter { $0.router.route.waitDeadline <= now || $0.isClosed }
    waiters.removeAll { client in expired.contains { $0 === client } }
    for client in expired { client.router.sharedWaitEnded(key.role, failure) }
  }

  // MARK: Connecting

  /// Opens a connection after the backoff delay, unless an attempt is in progress.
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
    // A login check may have added a connection in the meantime.
    if key.role == .primary, connections.contains(where: \.isAvailable) {
      isConnecting = false
      return wake()
    }
    let used = connections.filter(\.isAvailable).map(\.address)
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

  /// Adds an open connection and wakes the queued clients.
  func add(_ upstream: UpstreamConnection) {
    lastUse = worker.now
    connections.append(upstream)
    if key.role == .reader, worker.isPrimaryDown { worker.monitor.wakeReads() }
    if key.role == .primary, connections.count == 1 { worker.refreshTable(key) }
    wake()
  }

  private func logSuccess(_ upstream: UpstreamConnection) {
    guard failures > 0 else { return }
    worker.logger.notice(
      "Reconnected to the server",
      metadata: ["upstream": "\(key.role.name)", "server": "\(upstream.address.text)"])
  }

  private func failed(_ failure: UpstreamFailure) {
    // Only an additional connection failed; clients can use the existing ones.
    guard !hasSharable else {
      if case .refused(let error) = failure, error.hasPrefix("BUSY") { return wake(failure) }
      extraConnectionRetryAt = worker.now + .seconds(1)
      return wake()
    }
    if failure.rejectsPassword, key.role == .primary, key.identity != .proxy {
      worker.disconnectClients(using: key)
    }
    failures += 1
    // Log only the first of consecutive failures.
    if failures == 1 {
      worker.logger.warning(
        "Cannot connect to the server",
        metadata: ["upstream": "\(key.role.name)", "reason": "\(failure.reason)"])
    }
    // An attempt at a silent primary has already taken its time.
    retryAt = worker.retryTime(afterFailures: worker.monitor.isPrimarySilent ? 1 : failures)
    if case .refused = failure { return wake(failure) }
    if key.role == .reader { return wake(failure) }
    failExpired(failure)
    if !waiters.isEmpty { connect() }
  }

  // MARK: Maintenance

  /// Removes a connection that has closed.
  func remove(_ upstream: UpstreamConnection) { connections.removeAll { $0 === upstream } }

  func retire(where isOutdated: (UpstreamConnection) -> Bool) {
    for upstream in connections where isOutdated(upstream) { upstream.retire() }
  }

  /// Enforces the lifetime, the idle timeout and wait deadlines, and closes clients that stall
  /// others.
  func performMaintenance(now: NIODeadline) {
    let options = worker.options
    // Clients cache their connection, so `select()` does not see all use.
    for upstream in connections where upstream.wasUsed {
      upstream.wasUsed = false
      lastUse = now
    }
    retire { $0.retireAt <= now }
    for upstream in connections { upstream.closeIfRetired() }
    // Connections of the proxy's own user to database 0 stay open for new clients.
    if key.identity != .proxy || key.database != 0, lastUse + options.maximumIdleTime <= now {
      retire(where: \.isIdle)
    }
    for upstream in connections {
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
