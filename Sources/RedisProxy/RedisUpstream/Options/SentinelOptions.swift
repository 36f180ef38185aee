import ArgumentParser
package import Redis
import ServiceKit

/// The options for the sentinels that know the primary and its replicas.
package struct SentinelOptions: ParsableArguments, LoginOptions {
  @Option(
    "sentinel-address", .sentinels,
    help: """
      The sentinels that report the primary and its replicas, separated by commas. Each is a \
      host, with port 26379 unless given, or a redis:// URL. Replaces --remote-address.
      """)
  private var listed: [RedisAddress]?

  @Option(
    "sentinel-master-name", .string, help: "The name under which the sentinels monitor the primary."
  )
  private var name: String?

  @Option("sentinel-username", .string, help: "The proxy's user on the sentinels.")
  var username: String?

  @Option(
    "sentinel-username-file", .secretFile,
    help: "A file that contains --sentinel-username. It is reloaded when it changes.")
  var usernameFromFile: Secret?

  @Option(
    secret: "sentinel-password",
    help: """
      A file with the password for the sentinels. It is reloaded when it \
      changes. Alternatively, set SENTINEL_PASSWORD.
      """)
  var password: Secret?

  @Flag(
    "sentinel-tls", help: "Connect to the sentinels with TLS, using the files for the servers.")
  private var usesTLS = false

  var isEnabled: Bool { listed != nil }
  package var masterName: String { name ?? "" }

  /// The sentinels, with `--sentinel-tls` applied.
  package var addresses: [RedisAddress] {
    var addresses = listed ?? []
    for index in addresses.indices where usesTLS { addresses[index].usesTLS = true }
    return addresses
  }

  package func validate() {
    validateLogin("sentinel")
    let hasName = !masterName.isEmpty
    if isEnabled, !hasName {
      OptionContext.reject(
        "sentinel-master-name", value: nil, allowed: "the name in the sentinels' `sentinel monitor`"
      )
    }
    if !isEnabled, hasName || usesTLS || password != nil {
      OptionContext.reject(
        "sentinel-address", value: nil, allowed: "host:port,… if other sentinel options are set")
    }
  }
}

extension OptionFormat<[RedisAddress]> {
  /// Like ``servers``, but the default port is that of Sentinel.
  fileprivate static var sentinels: Self {
    Self(allowed: servers.allowed, isSensitive: true) { text in
      guard var addresses = try servers.parse(text) else { return nil }
      if text.split(separator: ":").dropFirst().contains(where: { $0.hasPrefix("6379") }) {
        return addresses
      }
      for index in addresses.indices where addresses[index].port == RedisAddress.defaultPort {
        addresses[index].port = 26379
      }
      return addresses
    }
  }
}
