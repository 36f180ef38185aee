package import NIOCore

/// A pool of Redis connections that are leased to one client at a time, for transactions, blocking
/// commands and Pub/Sub. Clients queue while none is idle.
///
/// The number of concurrent connection attempts is limited. After a failure, only one attempt runs
/// at a time, with exponential backoff.
package final class DedicatedConnectionPool {
  private static let maximumConcurrentAttempts = 32

  private struct Request {
    let client: any UpstreamClient
    let deadline: NIODeadline
    let resume: (UpstreamResult) -> Void
  }

  private let key: UpstreamKey
  private unowned let manager: UpstreamManager

  /// Connections without client state, the longest idle first.
  package private(set) var idle: [UpstreamConnection] = []
  private(set) var leased: [ObjectIdentifier: UpstreamConnection] = [:]
  private var requests = CircularBuffer<Request>(initialCapacity: 1)
  private var attemptsInFlight = 0
  private var failures = 0
  private var retryAt = NIODeadline.distantPast
  private var isRetryScheduled = false
  package private(set) var lastUse: NIODeadline

  init(key: UpstreamKey, manager: UpstreamManager) {
    self.key = key
    self.manager = manager
    lastUse = manager.now
  }

  var isUnused: Bool { idle.isEmpty && leased.isEmpty && requests.isEmpty && attemptsInFlight == 0 }

  // MARK: Leasing

  /// Leases an idle connection, if there is one. Return it with ``release(_:isReusable:)``.
  ///
  /// - Parameter client: Nil if the proxy itself needs the connection.
  package func acquire(for client: (any UpstreamClient)?) -> UpstreamConnection? {
    lastUse = manager.now
    while let upstream = idle.popLast() {
      if upstream.isOpen, !upstream.isRetiring {
        lease(upstream, to: client)
        return upstream
      }
    }
    return nil
  }

  /// Queues `client` until a connection is available, the server refuses, or the wait times out.
  package func request(for client: any UpstreamClient, resume: @escaping (UpstreamResult) -> Void) {
    lastUse = manager.now
    let deadline = lastUse + manager.options.connectTimeout
    requests.append(Request(client: client, deadline: deadline, resume: resume))
    openMore()
  }

  private func lease(_ upstream: UpstreamConnection, to client: (any UpstreamClient)?) {
    upstream.owner = client
    leased[ObjectIdentifier(upstream)] = upstream
  }

  /// Ends a lease. A connection that is not reusable, because it may hold client state, is closed.
  package func release(_ upstream: UpstreamConnection, isReusable: Bool) {
    leased[ObjectIdentifier(upstream)] = nil
    upstream.owner = nil
    if isReusable { add(upstream) } else { upstream.close() }
  }

  /// Leases a connection to the first waiting client, or keeps it as idle.
  package func add(_ upstream: UpstreamConnection) {
    guard upstream.isOpen else { return }
    // A connection that a slow client has paused would stall the next client.
    guard !upstream.isRetiring, upstream.isIdle, upstream.pausedBy == nil else {
      return upstream.close()
    }
    while let request = requests.popFirst() {
      if request.client.isClosed { continue }
      lease(upstream, to: request.client)
      return request.resume(.success(upstream))
    }
    guard idle.count < manager.options.maximumIdleConnections else { return upstream.close() }
    upstream.idleSince = manager.now
    idle.append(upstream)
  }

  // MARK: Connecting

  private func openMore() {
    while !manager.isClosed,
      attemptsInFlight < min(requests.count, failures > 0 ? 1 : Self.maximumConcurrentAttempts)
    {
      let delay = retryAt - manager.now
      guard delay <= .zero else { return openLater(delay) }
      open()
    }
  }

  private func openLater(_ delay: TimeAmount) {
    guard !isRetryScheduled else { return }
    isRetryScheduled = true
    manager.eventLoop.assumeIsolated().scheduleTask(in: delay) { [weak self] in
      self?.isRetryScheduled = false
      self?.openMore()
    }
  }

  package func open() {
    attemptsInFlight += 1
    manager.connector.open(key) { [self] result in
      attemptsInFlight -= 1
      switch result {
      case .success(let upstream):
        failures = 0
        add(upstream)
      case .failure(let failure):
        failures += 1
        retryAt = manager.retryTime(afterFailures: failures)
        failRequests(failure)
      }
      openMore()
    }
  }

  /// Fails all requests after an error reply. If the server is unreachable, only expired ones fail.
  private func failRequests(_ failure: UpstreamFailure) {
    let now = manager.now
    let isFinal = if case .refused = failure { true } else { false }
    for request in exchange(&requests, with: []) where !request.client.isClosed {
      if isFinal || request.deadline <= now {
        request.resume(.failure(failure))
      } else {
        requests.append(request)
      }
    }
  }

  // MARK: Maintenance

  /// Removes a connection that has closed.
  package func remove(_ upstream: UpstreamConnection) { idle.removeAll { $0 === upstream } }

  /// Enforces the idle timeout, request deadlines and the minimum of idle connections.
  package func performMaintenance(now: NIODeadline) {
    let options = manager.options
    let surplus = idle.filter { !$0.isRetiring }.dropLast(options.minimumIdleConnections)
    for upstream in surplus where upstream.idleSince + options.maximumIdleTime <= now {
      upstream.close()
    }
    failRequests(.unreachable("no connection was opened in time"))
    openMore()
    if key == UpstreamKey(role: .primary), requests.isEmpty, attemptsInFlight == 0, retryAt <= now,
      idle.count < options.minimumIdleConnections
    {
      open()
    }
  }
}
