package import ArgumentParser
package import ServiceKit

/// The options for the lock store (Redis, etcd or Kubernetes Leases), shared by all commands.
package struct StoreOptions: ParsableArguments {
  @Option(
    help: """
      The lock store: redlock (Redis), etcd, kubernetes (Leases) or memory (tests only) \
      (default: redlock).
      """, completion: .choices(of: StoreConfiguration.Mode.self))
  package var lockMode: String?

  @Option(help: "A prefix for every key in the store (default: none).")
  package var keyPrefix: String?

  @OptionGroup package var redis: RedisOptions
  @OptionGroup package var etcd: EtcdOptions

  package init() {}

  /// Resolves the options of `webhook`. Errors are recorded in `reader`, and the result is valid
  /// only if there are none.
  package func resolve(
    _ reader: inout OptionReader, cluster: ClusterConfiguration
  ) -> StoreConfiguration {
    var store = resolve(&reader)
    guard store.mode == .kubernetes else { return store }
    store.leases = .direct(cluster, keyPrefix: store.keyPrefix, isOneShot: false, &reader)
    return store
  }

  /// Resolves the options of `sidecar`.
  package func resolve(
    _ reader: inout OptionReader, remote: RemoteStoreOptions
  ) -> StoreConfiguration {
    var store = resolve(&reader)
    guard store.mode == .kubernetes else { return store }
    store.leases = remote.resolve(&reader).map { .webhook($0) }
    return store
  }

  /// Resolves the options of a one-shot command such as `status`. Outside a cluster, it falls back
  /// to `~/.kube/config` as kubectl does.
  package func resolve(
    _ reader: inout OptionReader, command kubernetes: KubernetesOptions, identity: HookIdentity,
    environment: [String: String] = ProcessEnvironment.current
  ) -> StoreConfiguration {
    var store = resolve(&reader)
    guard store.mode == .kubernetes else { return store }
    let cluster = kubernetes.resolve(
      &reader, environment: environment, identity: identity,
      fallback: environment["HOME"].map { "\($0)/.kube/config" })
    store.leases = .direct(cluster, keyPrefix: store.keyPrefix, isOneShot: true, &reader)
    return store
  }

  /// Resolves everything except the access to Leases.
  func resolve(_ reader: inout OptionReader) -> StoreConfiguration {
    let mode: StoreConfiguration.Mode = reader.choice(
      "lock-mode", flag: lockMode, default: .redlock)
    if mode == .redlock { reader.requireInCluster("redis-addresses", flag: redis.redisAddresses) }
    if mode == .etcd { reader.requireInCluster("etcd-addresses", flag: etcd.etcdAddresses) }
    return StoreConfiguration(
      mode: mode,
      keyPrefix: reader.string("key-prefix", flag: keyPrefix, default: ""),
      redis: redis.resolve(&reader), etcd: etcd.resolve(&reader))
  }
}
