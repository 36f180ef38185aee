import Logging
import Redis

/// Tracks whether the Redis primary accepts the proxy's own credentials, for the readiness probe.
///
/// Open connections outlive a password change, so only a new connection shows whether the
/// credentials still work.
final class CredentialsMonitor {
  /// Whether the latest login with these credentials was refused.
  private(set) var isRefused = false
  let credentials: ReloadingCredentials

  private unowned let worker: ProxyWorker
  private var verified: RedisCredentials?
  private var isVerifying = false

  init(_ worker: ProxyWorker) {
    self.worker = worker
    credentials = ReloadingCredentials(
      worker.options.security.credentials, files: worker.options.security.credentialFiles,
      logger: worker.logger)
    verified = credentials.current(at: worker.options.primary?.first)
  }

  /// Records the result of a connection attempt.
  func record(_ result: UpstreamResult, for key: UpstreamKey) {
    guard key.identity == .proxy, key.role == .primary else { return }
    switch result {
    case .success:
      if isRefused { worker.logger.notice("The server accepts the proxy's credentials again") }
      isRefused = false
    case .failure(.refused(let error)):
      let prefixes = ["WRONGPASS", "ERR invalid password", "ERR AUTH"]
      guard !isRefused, prefixes.contains(where: { error.hasPrefix($0) }) else { return }
      isRefused = true
      worker.logger.error(
        "The server refuses the proxy's credentials; check --remote-password-file",
        metadata: ["reason": "\(error)"])
    case .failure(.unreachable): break
    }
  }

  /// Tries credentials that have changed or were refused. Call once a second.
  func verify() {
    let current = credentials.current(at: worker.options.primary?.first)
    guard !isVerifying, isRefused || current != verified else { return }
    isVerifying = true
    worker.connector.open(UpstreamKey(role: .primary)) { [self] result in
      isVerifying = false
      guard case .success(let upstream) = result else { return }
      let isAnotherUser = current?.username != verified?.username
      verified = current
      guard isAnotherUser else { return upstream.close() }
      // Open connections have the permissions of the previous user.
      for pool in worker.pools.values where pool.key.identity == .proxy {
        pool.retire { _ in true }
      }
      worker.cluster?.nodes.retire { $0.key.identity == .proxy }
      worker.pool(upstream.key).add(upstream)
    }
  }
}
