import Logging
import Redis

/// Tracks whether the Redis primary accepts the proxy's own credentials, for the readiness probe.
///
/// Open connections outlive a password change, so only a new connection shows whether the
/// credentials still work.
package final class CredentialsMonitor {
  /// Whether the latest login with these credentials was refused.
  package private(set) var isRefused = false
  package let credentials: ReloadingCredentials

  private unowned let manager: UpstreamManager
  private var verified: RedisCredentials?
  private var isVerifying = false

  init(_ manager: UpstreamManager) {
    self.manager = manager
    credentials = ReloadingCredentials(manager.options.security, logger: manager.logger)
    verified = credentials.current(at: manager.options.primary?.first)
  }

  /// Records the result of a connection attempt.
  package func record(_ result: UpstreamResult, for key: UpstreamKey) {
    guard key.identity == .proxy, key.role == .primary else { return }
    switch result {
    case .success:
      if isRefused { manager.logger.notice("The server accepts the proxy's credentials again") }
      isRefused = false
    case .failure(.refused(let error)):
      let prefixes = ["WRONGPASS", "ERR invalid password", "ERR AUTH"]
      guard !isRefused, prefixes.contains(where: { error.hasPrefix($0) }) else { return }
      isRefused = true
      manager.logger.error(
        "The server refuses the proxy's credentials; check --remote-password-file",
        metadata: ["reason": "\(error)"])
    case .failure(.unreachable): break
    }
  }

  /// Tries credentials that have changed or were refused. Call once a second.
  package func verify() {
    let current = credentials.current(at: manager.options.primary?.first)
    guard !isVerifying, isRefused || current != verified else { return }
    isVerifying = true
    manager.connector.open(UpstreamKey(role: .primary)) { [self] result in
      isVerifying = false
      guard case .success(let upstream) = result else { return }
      let isAnotherUser = current?.username != verified?.username
      verified = current
      guard isAnotherUser else { return upstream.close() }
      // Open connections have the permissions of the previous user.
      for pool in manager.pools.values where pool.key.identity == .proxy {
        pool.retire { _ in true }
      }
      manager.topology?.proxyUserChanged()
      manager.pool(upstream.key).add(upstream)
    }
  }
}
