import ArgumentParser
package import Logging
import ServiceKit

/// The options for the lock store: Redis with the Redlock algorithm, etcd, or Kubernetes Leases.
package struct StoreOptions: ParsableArguments, Sendable {
  enum Mode: String, CaseIterable, Sendable {
    case redlock
    case etcd
    case kubernetes
    case memory
  }

  @Option(
    "lock-mode", .choice,
    help: """
      The lock store: redlock (Redis), etcd, kubernetes (Leases) or memory (tests only). With \
      redlock and etcd, a semaphore's permits are in Redis.
      """)
  var mode = Mode.redlock

  @Option("key-prefix", .string, help: "A prefix for every key in the store (default: none).")
  var keyPrefix: String?

  @OptionGroup var redis: RedisOptions
  @OptionGroup var etcd: EtcdOptions

  package init() {}

  package func validate() {
    if mode == .redlock { Self.requireInCluster("redis-addresses") }
    if mode == .etcd { Self.requireInCluster("etcd-addresses") }
  }

  /// Rejects a missing store address in a Pod, where the loopback default reaches no shared store.
  static func requireInCluster(_ option: String) {
    guard OptionContext.variable("KUBERNETES_SERVICE_HOST") != nil, !OptionContext.isSet(option)
    else { return }
    OptionContext.reject(
      option, value: nil,
      allowed: "host:port, which has no default in a cluster: set "
        + "\(EnvironmentName.variable(for: option)) in an overlay, as overlays/dev does")
  }

  /// Whether locks and permits are stored in Kubernetes Leases.
  package var usesLeases: Bool { mode == .kubernetes }

  /// The settings that a sidecar needs to reach the same store.
  package var sidecarAccess: SidecarStoreAccess {
    var access = SidecarStoreAccess(arguments: ["--lock-mode", mode.rawValue])
    switch mode {
    case .redlock: redis.add(redis.addresses, as: "--redis-addresses", to: &access)
    case .etcd: etcd.add(to: &access)
    case .kubernetes: access.usesStoreAPI = true
    case .memory: break
    }
    if let keyPrefix, !usesLeases { access.arguments.append("--key-prefix=\(keyPrefix)") }
    return access
  }

  /// Logs warnings about settings that will not work.
  package func warn(_ logger: Logger) {
    switch mode {
    case .redlock: redis.warn(of: redis.addresses, logger)
    case .etcd: etcd.warn(logger)
    case .kubernetes: break
    case .memory:
      logger.warning("locks are stored in this process only: sidecars do not share them")
    }
  }
}
