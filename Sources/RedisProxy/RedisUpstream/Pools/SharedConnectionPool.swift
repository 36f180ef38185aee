import Logging
package import NIOCore

/// The Redis connections (upstreams) over which many clients pipeline their commands at once.
///
/// Clients queue while no connection is usable. A retiring connection accepts no new commands and
/// closes after its last reply.
package final class SharedConnectionPool {
  /// How long a client that does not read may delay other clients, or stay with a full backlog.
  package static let slowClientTimeout = TimeAmount.seconds(2)

  private struct Waiter {
    let client: any UpstreamClient
    let deadline: NIODeadline
    let mayUseReplica: Bool
    let resume: (UpstreamFailure?) -> Void
  }

  /// How long a read waits for a replica's first connection.
  private static let replicaWaitLimit = TimeAmount.milliseconds(250)
  /// Up to this many connections are opened so that commands need not queue behind scripts.
  private static let connectionLimit = 4

  package let key: UpstreamKey
  private unowned let manager: UpstreamManager

  /// All open connections, including retiring ones.
  package private(set) var connections: [UpstreamConnection] = []
  package private(set) var lastUse: NIODeadline
  private var waiters: [Waiter] = []
  private var isConnecting = false
  private var connectingSince = NIODeadline.distantPast
  private var failures = 0
  private var retryAt = NIODeadline.distantPast
  private var extraConnectionRetryAt = NIODeadline.distantPast
  private var rotation = 0

  init(key: UpstreamKey, manager: UpstreamManager) {
    self.key = key
    self.manager = manager
    lastUse = manager.now
  }

  var isUnused: Bool { connections.isEmpty && waiters.isEmpty && !isConnecting }
  var hasSharable: Bool { connections.contains(where: \.isSharable) }

  /// Selects a connection round-robin. Returns nil if one has to be opened.
  package func select() -> UpstreamConnection? {
    lastUse = manager.now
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
    guard sharable.count >= Self.connectionLimit || manager.now < extraConnectionRetryAt else {
      return nil
    }
    return sharable.max { $0.oldestCommandTime < $1.oldestCommandTime }
  }

  /// Whether a connection is likely to be ready soon, so that a read should wait for it.
  package var expectsConnectionSoon: Bool {
    failures == 0 && (!isConnecting || manager.now - connectingSince < Self.replicaWaitLimit)
  }

  /// Queues `client` until a connection is available, the server refuses, or the wait times out.
  ///
  /// - Parameters:
  ///   - mayUseReplica: Whether a replica can run the client's next command.
  ///   - resume: Receives nil if the client should try again.
  package func wait(
    _ client: any UpstreamClient, mayUseReplica: Bool, resume: @escaping (UpstreamFailure?) -> Void
  ) {
    let deadline = manager.now + manager.options.connectTimeout
    waiters.append(
      Waiter(client: client, deadline: deadline, mayUseReplica: mayUseReplica, resume: resume))
    manager.metrics.waits += 1
    connect()
    guard key.role == .reader else { return }
    // After a short wait the read falls back to the primary.
    manager.eventLoop.assumeIsolated().scheduleTask(in: Self.replicaWaitLimit) { [weak self] in
      self?.wake(.unreachable("no replica responded in time")) { $0.client === client }
    }
  }

  /// Ends the wait of the matching clients.
  private func wake(
    _ failure: UpstreamFailure? = nil, where isDone: (Waiter) -> Bool = { _ in true }
  ) {
    let done = waiters.filter(isDone)
    waiters.removeAll(where: isDone)
    for waiter in done { waiter.resume(failure) }
  }

  /// Wakes the waiting clients if `upstream`, which was paused, is in this pool.
  func resumed(_ upstream: UpstreamConnection) {
    if connections.contains(where: { $0 === upstream }) { wake() }
  }

  /// Wakes the clients whose next command can run on a replica.
  package func wakeReads() { wake(where: \.mayUseReplica) }

  private func failExpired(_ failure: UpstreamFailure) {
    let now = manager.now
    wake(failure) { $0.deadline <= now || $0.client.isClosed }
  }

  // MARK: Connecting

  /// Opens a connection after the backoff delay, unless an attempt is in progress.
  package func connect() {
    guard !isConnecting else { return }
    isConnecting = true
    connectingSince = manager.now
    let delay = retryAt - manager.now
    guard delay <= .zero else {
      manager.eventLoop.assumeIsolated().scheduleTask(in: delay) { [weak self] in self?.attempt() }
      return
    }
    attempt()
  }

  private func attempt() {
    guard !manager.isClosed else { return }
    // A login check may have added a connection in the meantime.
    if key.role == .primary, connections.contains(where: \.isAvailable) {
      isConnecting = false
      return wake()
    }
    let used = connections.filter(\.isAvailable).map(\.address)
    manager.connector.open(key, avoiding: used) { [self] result in
      isConnecting = false
      switch result {
      case .success(let upstream):
        logSuccess(upstream)
        failures = 0
        add(upstream)
      case .failure(let failure):
        failed(failure)
      }
    }
  }

  /// Adds an open connection and wakes the queued clients.
  package func add(_ upstream: UpstreamConnection) {
    lastUse = manager.now
    connections.append(upstream)
    if key.role == .reader, manager.isPrimaryDown { manager.wakeReads() }
    if key.role == .primary, connections.count == 1 { manager.refreshTable(key) }
    wake()
  }

  private func logSuccess(_ upstream: UpstreamConnection) {
    guard failures > 0 else { return }
    manager.logger.notice(
      "Reconnected to the server",
      metadata: ["upstream": "\(key.role.name)", "server": "\(upstream.address.text)"])
  }

  private func failed(_ failure: UpstreamFailure) {
    // Only an additional connection failed; clients can use the existing ones.
    guard !hasSharable else {
      if case .refused(let error) = failure, error.hasPrefix("BUSY") { return wake(failure) }
      extraConnectionRetryAt = manager.now + .seconds(1)
      return wake()
    }
    if failure.rejectsPassword, key.role == .primary, key.identity != .proxy {
      manager.onLoginRejected?(key)
    }
    failures += 1
    // Log only the first of consecutive failures.
    if failures == 1 {
      manager.logger.warning(
        "Cannot connect to the server",
        metadata: ["upstream": "\(key.role.name)", "reason": "\(failure.reason)"])
    }
    // An attempt at a silent primary has already taken its time.
    retryAt = manager.retryTime(afterFailures: manager.isPrimarySilent ? 1 : failures)
    if case .refused = failure { return wake(failure) }
    if key.role == .reader { return wake(failure) }
    failExpired(failure)
    if !waiters.isEmpty { connect() }
  }

  // MARK: Maintenance

  /// Removes a connection that has closed.
  package func remove(_ upstream: UpstreamConnection) { connections.removeAll { $0 === upstream } }

  /// Enforces the idle timeout and wait deadlines, and closes clients that stall others.
  package func performMaintenance(now: NIODeadline) {
    let options = manager.options
    // Clients cache their connection, so `select()` does not see all use.
    for upstream in connections where upstream.wasUsed {
      upstream.wasUsed = false
      lastUse = now
    }
    for upstream in connections { upstream.closeIfRetired() }
    // Connections of the proxy's own user to database 0 stay open for new clients.
    if key.identity != .proxy || key.database != 0, lastUse + options.maximumIdleTime <= now {
      for upstream in connections where upstream.isIdle { upstream.retire() }
    }
    for upstream in connections {
      guard let client = upstream.pausedBy, upstream.hasClients(besides: client),
        upstream.pausedSince + Self.slowClientTimeout <= now
      else { continue }
      client.closeSlowClient()
    }
    if hasSharable {
      wake()
    } else {
      failExpired(.unreachable("the server did not respond in time"))
    }
  }
}
