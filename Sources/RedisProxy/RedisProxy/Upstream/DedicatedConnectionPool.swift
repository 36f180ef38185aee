import NIOCore

/// A pool of Redis connections that are leased to one client at a time, for transactions, blocking
/// commands and Pub/Sub. Clients queue while none is idle.
///
/// The number of concurrent connection attempts is limited. After a failure, only one attempt runs
/// at a time, with exponential backoff.
final class DedicatedConnectionPool {
  private static let maximumConcurrentAttempts = 32

  private struct Request {
    let client: ClientHandler
    let deadline: NIODeadline

    var isClientWaiting: Bool { !client.isClosed && client.router.wait == .dedicatedConnection }
  }

  private let key: UpstreamKey
  private unowned let worker: ProxyWorker

  /// Connections without client state, the longest idle first.
  private(set) var idle: [UpstreamConnection] = []
  private(set) var leased: [ObjectIdentifier: UpstreamConnection] = [:]
  private var requests = CircularBuffer<Request>(initialCapacity: 1)
  private var attemptsInFlight = 0
  private var failures = 0
  private var retryAt = NIODeadline.distantPast
  private var isRetryScheduled = false
  private(set) var lastUse: NIODeadline

  init(key: UpstreamKey, worker: ProxyWorker) {
    self.key = key
    self.worker = worker
    lastUse = worker.now
  }

  var isUnused: Bool { idle.isEmpty && leased.isEmpty && requests.isEmpty && attemptsInFlight == 0 }

  // MARK: Leasing

  /// Leases an idle connection, if there is one. Return it with ``release(_:isReusable:)``.
  ///
  /// - Parameter client: Nil if the proxy itself needs the connection.
  func acquire(for client: ClientHandler?) -> UpstreamConnection? {
    lastUse = worker.now
    while let upstream = idle.popLast() {
      if upstream.isOpen, !upstream.isRetiring {
        lease(upstream, to: client)
        return upstream
      }
    }
    return nil
  }

  /// Queues `client` until a connection is available, the server refuses, or the deadline passes.
  func request(for client: ClientHandler, until deadline: NIODeadline) {
    lastUse = worker.now
    requests.append(Request(client: client, deadline: deadline))
    openMore()
  }

  private func lease(_ upstream: UpstreamConnection, to client: ClientHandler?) {
    upstream.owner = client
    leased[ObjectIdentifier(upstream)] = upstream
  }

  /// Ends a lease. A connection that is not reusable, because it may hold client state, is closed.
  func release(_ upstream: UpstreamConnection, isReusable: Bool) {
    leased[ObjectIdentifier(upstream)] = nil
    upstream.owner = nil
    if isReusable { add(upstream) } else { upstream.close() }
  }

  /// Leases a connection to the first waiting client, or keeps it as idle.
  func add(_ upstream: UpstreamConnection) {
    guard upstream.isOpen else { return }
    // A connection that a slow client has paused would stall the next client.
    guard !upstream.isRetiring, upstream.isIdle, upstream.pausedBy == nil else {
      return upstream.close()
    }
    while let request = requests.popFirst() {
      guard request.isClientWaiting else { continue }
      lease(upstream, to: request.client)
      return request.client.router.dedicatedWaitEnded(.success(upstream), from: self)
    }
    guard idle.count < worker.options.maximumIdleConnections else { return upstream.close() }
    upstream.idleSince = worker.now
    idle.append(upstream)
  }

  // MARK: Connecting

  private func openMore() {
    while !worker.isClosed,
      attemptsInFlight < min(requests.count, failures > 0 ? 1 : Self.maximumConcurrentAttempts)
    {
      let delay = retryAt - worker.now
      guard delay <= .zero else { return openLater(delay) }
      open()
    }
  }

  private func openLater(_ delay: TimeAmount) {
    guard !isRetryScheduled else { return }
    isRetryScheduled = true
    worker.eventLoop.assumeIsolated().scheduleTask(in: delay) { [weak self] in
      self?.isRetryScheduled = false
      self?.openMore()
    }
  }

  func open() {
    attemptsInFlight += 1
    worker.connector.open(key) { [weak self] result in
      guard let self else {
        try? result.get().close()
        return
      }
      self.attemptsInFlight -= 1
      switch result {
      case .success(let upstream):
        self.failures = 0
        self.add(upstream)
      case .failure(let failure):
        self.failures += 1
        self.retryAt = self.worker.retryTime(afterFailures: self.failures)
        self.failRequests(failure)
      }
      self.openMore()
    }
  }

  /// Fails all requests after an error reply. If the server is unreachable, only expired ones fail.
  private func failRequests(_ failure: UpstreamFailure) {
    let now = worker.now
    let isFinal = if case .refused = failure { true } else { false }
    let waiting = requests
    requests.removeAll()
    for request in waiting where request.isClientWaiting {
      if isFinal || request.deadline <= now {
        request.client.router.dedicatedWaitEnded(.failure(failure), from: self)
      } else {
        requests.append(request)
      }
    }
  }

  // MARK: Maintenance

  /// Removes a connection that has closed.
  func remove(_ upstream: UpstreamConnection) { idle.removeAll { $0 === upstream } }

  /// Closes the matching connections; leased ones when they are released.
  func retire(where isOutdated: (UpstreamConnection) -> Bool) {
    for upstream in leased.values where isOutdated(upstream) { upstream.retire() }
    closeIdle(where: isOutdated)
  }

  private func closeIdle(where isUnwanted: (UpstreamConnection) -> Bool) {
    // Closing re-enters this pool, so the list is updated first.
    let unwanted = idle.filter(isUnwanted)
    guard !unwanted.isEmpty else { return }
    idle.removeAll { upstream in unwanted.contains { $0 === upstream } }
    for upstream in unwanted { upstream.close() }
  }

  /// Enforces the lifetime, the idle timeout, request deadlines and the minimum of idle
  /// connections.
  func performMaintenance(now: NIODeadline) {
    let options = worker.options
    retire { $0.isRetiring || $0.retireAt <= now }
    var surplus = idle.count - options.minimumIdleConnections
    closeIdle { upstream in
      guard surplus > 0, upstream.idleSince + options.maximumIdleTime <= now else {
        return false
      }
      surplus -= 1
      return true
    }
    failExpired(at: now)
    openMore()
    if key == UpstreamKey(role: .primary), requests.isEmpty, attemptsInFlight == 0, retryAt <= now,
      idle.count < options.minimumIdleConnections
    {
      open()
    }
  }

  private func failExpired(at now: NIODeadline) {
    while let first = requests.first, first.deadline <= now {
      requests.removeFirst()
      guard first.isClientWaiting else { continue }
      first.client.router.dedicatedWaitEnded(
        .failure(.unreachable("no connection was opened in time")), from: self)
    }
  }

  func closeAll() {
    for upstream in idle { upstream.close() }
  }
}
