package import ArgumentParser
package import ServiceKit

/// The options for the lock store (Redis or etcd), shared by all commands.
package struct StoreOptions: ParsableArguments {
  @Option(
    help: """
      The lock store: redlock for Redis, etcd, or memory for tests (default: redlock).
      """, completion: .choices(of: StoreConfiguration.Mode.self))
  package var lockMode: String?

  @Option(help: "A prefix for every key in the store (default: none).")
  package var keyPrefix: String?

  @OptionGroup package var redis: RedisOptions
  @OptionGroup package var etcd: EtcdOptions

  package init() {}

  /// Errors are recorded in `reader`. The result is valid only if there are none.
  package func resolve(_ reader: inout OptionReader) -> StoreConfiguration {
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
