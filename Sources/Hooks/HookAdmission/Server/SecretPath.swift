package import Core
import Crypto
package import Kubernetes
package import Logging
package import ServiceKit
import ServiceLifecycle
import Synchronization

/// The random path at which the API server calls the webhook, and which authenticates it.
///
/// The MutatingWebhookConfiguration is the only place where it is stored. The first replica writes
/// it there, the others read it, and any of them restores it if the configuration is replaced.
///
/// The API server shows users the URL of a failed call, unless the webhook's `failurePolicy` is
/// `Ignore`. Only such webhooks get the path.
package final class SecretPath: Service {
  private struct State {
    var path: String?
    /// Whether the replica knows the path, or that there is no configuration.
    var isReady = false
    var failure: String?
  }

  private static let prefix = WebhookEndpoint.path + "/"
  /// The length of the random part: 128 bits as hexadecimal digits.
  private static let digits = 32
  private static let interval = Duration.seconds(2)
  /// The interval while the path is not known.
  private static let retryInterval = Duration.milliseconds(500)

  private let configuration: String
  private let client: KubernetesClient
  private let time: any TimeSource
  private let logger: Logger
  private let state = Mutex(State())

  /// - Parameter configuration: The name of the MutatingWebhookConfiguration.
  package init(
    configuration: String, client: KubernetesClient, time: any TimeSource, logger: Logger
  ) {
    self.configuration = configuration
    self.client = client
    self.time = time
    self.logger = logger
  }

  /// Whether a request's path is the secret one. Comparing digests keeps the timing from leaking it.
  func matches(_ path: String) -> Bool {
    guard let secret = state.withLock({ $0.path }) else { return false }
    return SHA256.hash(data: Array(path.utf8)) == SHA256.hash(data: Array(secret.utf8))
  }

  /// Once healthy, it stays so: sidecars need the replica while the API server is down.
  package var healthCheck: HealthCheck {
    HealthCheck("path") { [self] in
      state.withLock { $0.isReady ? .healthy : .unhealthy($0.failure ?? "not read yet") }
    }
  }

  package func run() async throws {
    try? await cancelWhenGracefulShutdown { [self] in
      while true {
        let isKnown = await refresh()
        try await time.sleep(for: isKnown ? Self.interval : Self.retryInterval)
      }
    }
  }

  /// Makes one pass, and logs a failure if it is new.
  ///
  /// - Returns: Whether the path is known.
  private func refresh() async -> Bool {
    do throws(KubernetesError) {
      try await reconcile()
      state.withLock { state in
        state.isReady = true
        state.failure = nil
      }
    } catch {
      // After a conflict, the next pass reads what the other replica wrote.
      if error.kind == .conflict || Task.isCancelled { return false }
      let failure = "MutatingWebhookConfiguration \(configuration): \(error.message)"
      if state.withLock({ exchange(&$0.failure, with: failure) }) != failure {
        logger.warning("secret path could not be updated", metadata: ["reason": "\(failure)"])
      }
    }
    return state.withLock { $0.path != nil }
  }

  private func reconcile() async throws(KubernetesError) {
    // Operators delete the configuration in emergencies. Sidecars must still be able to renew.
    guard let stored = try await client.webhookPaths(of: configuration) else { return }
    let found = stored.webhooks.first { !$0.reportsFailures && Self.isSecret($0.path) }?.path
    let secret =
      found ?? state.withLock { $0.path } ?? Self.prefix + UInt128.random(in: 0 ... .max).hexString
    // The API server may call the path before the write returns.
    state.withLock { $0.path = secret }
    var wanted = stored
    for (index, webhook) in stored.webhooks.enumerated() {
      if !webhook.reportsFailures {
        wanted.webhooks[index].path = secret
      } else if Self.isSecret(webhook.path) {
        wanted.webhooks[index].path = WebhookEndpoint.path
      }
    }
    guard wanted != stored else { return }
    try await client.setWebhookPaths(wanted, of: configuration)
    logger.notice("secret path written", metadata: ["configuration": "\(configuration)"])
  }

  private static func isSecret(_ path: String) -> Bool {
    path.hasPrefix(prefix) && path.utf8.count >= prefix.utf8.count + digits
  }
}
