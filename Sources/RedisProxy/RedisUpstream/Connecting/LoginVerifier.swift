import NIOCore
import Redis

/// Checks a client's `AUTH`, `HELLO` or `SELECT` with Redis before the proxy accepts it.
///
/// Results are not cached, so a changed password applies immediately. A password is checked with
/// `AUTH` on an idle connection that has already logged in with it, or else on a new connection.
/// Identical logins that arrive during a check share the next check.
package final class LoginVerifier {
  package typealias Completion = (Result<ServerInfo, UpstreamFailure>) -> Void

  private static let maximumConcurrentAttempts = 32
  private static let retryDelay = TimeAmount.milliseconds(250)

  private struct Login {
    let key: UpstreamKey
    let deadline: NIODeadline
    let completion: Completion
  }

  private unowned let manager: UpstreamManager
  private var queuedLogins = CircularBuffer<Login>(initialCapacity: 1)
  private var attemptsInFlight = 0
  /// For each key that is being checked, the callers that wait for the next check.
  private var nextCheckWaiters: [UpstreamKey: [Completion]] = [:]

  init(_ manager: UpstreamManager) { self.manager = manager }

  /// Calls `completion` once. An unreachable server is retried until the connect timeout.
  package func check(_ key: UpstreamKey, _ completion: @escaping Completion) {
    guard nextCheckWaiters[key] != nil else { return start(key, for: [completion]) }
    nextCheckWaiters[key]?.append(completion)
  }

  private func start(_ key: UpstreamKey, for callers: [Completion]) {
    nextCheckWaiters[key] = []
    let deadline = manager.now + manager.options.connectTimeout
    let login = Login(key: key, deadline: deadline) { [self] result in
      let next = nextCheckWaiters.removeValue(forKey: key) ?? []
      for completion in callers { completion(result) }
      if case .failure(.unreachable) = result {
        for completion in next { completion(result) }
      } else if !next.isEmpty {
        start(key, for: next)
      }
    }
    guard case .client(let credentials) = key.identity,
      let connections = manager.pools[manager.loginKey(for: key)]?.dedicated,
      let upstream = connections.acquire(for: nil)
    else { return enqueue(login) }
    let timeout = manager.eventLoop.assumeIsolated().scheduleTask(deadline: deadline) {
      upstream.close()
    }
    // A rejected AUTH leaves the connection logged in, for the clients that already are.
    upstream.request(credentials.authCommand) { [self] reply in
      timeout.cancel()
      connections.release(upstream, isReusable: reply != nil)
      guard let reply else { return enqueue(login) }
      if let error = reply.error { return login.completion(.failure(.refused(error))) }
      login.completion(.success(upstream.serverInfo))
    }
  }

  private func addToPool(_ upstream: UpstreamConnection) {
    let pool = manager.pool(upstream.key)
    pool.add(upstream)
    // For the next login, and for a transaction after the password has changed.
    if upstream.key.identity != .proxy, pool.dedicated.isUnused { pool.dedicated.open() }
  }

  private func enqueue(_ login: Login) {
    queuedLogins.append(login)
    openMore()
  }

  private func openMore() {
    while attemptsInFlight < Self.maximumConcurrentAttempts, let login = queuedLogins.popFirst() {
      guard manager.now < login.deadline else {
        login.completion(.failure(.unreachable("the login timed out in the queue")))
        continue
      }
      attemptsInFlight += 1
      let key = manager.loginKey(for: login.key)
      manager.connector.open(key, until: login.deadline) { [self] result in
        if case .failure(.unreachable) = result, manager.now + Self.retryDelay < login.deadline {
          manager.eventLoop.assumeIsolated().scheduleTask(in: Self.retryDelay) { [self] in
            attemptsInFlight -= 1
            queuedLogins.append(login)
            openMore()
          }
          return
        }
        attemptsInFlight -= 1
        if case .success(let upstream) = result { addToPool(upstream) }
        login.completion(result.map { $0.serverInfo })
        openMore()
      }
    }
  }
}
