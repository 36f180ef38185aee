package import ArgumentParser
import Logging
import NIOCore
import Redis
import ServiceKit

/// The options for connecting to Redis.
package struct RedisOptions: ParsableArguments {
  @Option(
    help: """
      Independent Redis servers, separated by commas. Each is host:port, \
      redis://host:port/database, or a rediss:// URL for TLS, without credentials (default: \
      127.0.0.1:6379).
      """)
  package var redisAddresses: String?

  @Option(help: "The timeout for one command on one Redis server (default: 500ms).")
  package var redisTimeout: String?

  @Option(
    help: """
      A mounted Secret with any of the files username, password, ca.crt, tls.crt and tls.key for \
      Redis. They take precedence over the other credential options.
      """,
    completion: .directory)
  package var redisCredentialsDirectory: String?

  @Option(
    help: "A PEM file of CAs to trust for the Redis servers (default: the system's).",
    completion: .file())
  package var redisCAFile: String?

  @Option(help: "A PEM file with the client certificate for Redis.", completion: .file())
  package var redisCertificateFile: String?

  @Option(help: "A PEM file with the client key for Redis.", completion: .file())
  package var redisKeyFile: String?

  @Option(
    help: """
      A file with the Redis password, which is read at startup. Alternatively, set \
      REDIS_PASSWORD. Set the user name in REDIS_USERNAME.
      """, completion: .file())
  package var redisPasswordFile: String?

  package init() {}

  func resolve(_ reader: inout OptionReader) -> RedisSettings {
    var settings = RedisSettings()
    settings.addresses = reader.redisAddresses(
      "redis-addresses", flag: redisAddresses, default: [RedisAddress(host: "127.0.0.1")])
    settings.timeout = reader.duration(
      "redis-timeout", flag: redisTimeout, default: RedisSettings.defaultTimeout,
      in: .milliseconds(1)...(.seconds(30)))
    settings.access = StoreCredentials(
      "redis",
      .init(
        authorityFile: redisCAFile, certificateFile: redisCertificateFile, keyFile: redisKeyFile,
        passwordFile: redisPasswordFile, directory: redisCredentialsDirectory), &reader)
    return settings
  }
}

extension OptionReader {
  /// Rejects a missing store address in a Pod, where the loopback default reaches no shared store.
  mutating func requireInCluster(_ name: String, flag: String?) {
    guard variable("KUBERNETES_SERVICE_HOST") != nil, string(name, flag: flag) == nil else {
      return
    }
    reject(
      name, value: nil,
      allowed: "host:port, which has no default in a cluster: set "
        + "\(EnvironmentName.variable(for: name)) in an overlay, as overlays/dev does")
  }

  /// Reads a list of Redis addresses, and rejects any that contain credentials.
  mutating func redisAddresses(
    _ name: String, flag: String?, default fallback: [RedisAddress]
  ) -> [RedisAddress] {
    guard let text = string(name, flag: flag) else { return fallback }
    do throws(RedisError) {
      let list = try RedisAddress.list(parsing: text)
      guard list.contains(where: { $0.credentials != nil }) else { return list }
      // Process arguments and Pod manifests are widely readable.
      reject(
        name, value: nil,
        allowed: "addresses without credentials: put these into REDIS_USERNAME and REDIS_PASSWORD "
          + "or into --redis-credentials-directory")
    } catch {
      reject(
        // Do not echo a URL, which may contain a password even if it is truncated.
        name, value: text.contains("@") || text.contains("://") ? nil : text,
        allowed: "different servers as host:port or redis(s)://host:port, separated by commas ("
          + error.message + ")")
    }
    return fallback
  }
}

/// The resolved addresses, timeout and credentials for Redis.
struct RedisSettings: Sendable {
  static let defaultTimeout = Duration.milliseconds(500)

  var addresses: [RedisAddress] = []
  var timeout = defaultTimeout
  var access = StoreCredentials()

  func client(
    of address: RedisAddress, name: String, on eventLoop: any EventLoop, logger: Logger
  ) -> RedisClient {
    RedisClient(
      configuration: configuration(address, clientName: name), eventLoopGroup: eventLoop,
      logger: logger)
  }

  private func configuration(_ address: RedisAddress, clientName: String) -> RedisConfiguration {
    var redis = RedisConfiguration(address: address)
    redis.clientName = clientName
    redis.credentials = access.password.map {
      RedisCredentials(username: access.username?.reveal, password: $0.reveal)
    }
    if address.usesTLS {
      var tls = RedisTLS()
      tls.caFile = access.authorityFile
      tls.certificateFile = access.certificateFile
      tls.keyFile = access.keyFile
      redis.tls = tls
    }
    return redis
  }

  /// The settings that a sidecar needs to reach `addresses`, which are passed with the flag
  /// `option`.
  func sidecarAccess(_ option: String, _ addresses: [RedisAddress]) -> SidecarStoreAccess {
    SidecarStoreAccess(
      arguments: [option, Self.text(addresses)],
      secretArguments: ["--redis-credentials-directory", SidecarSettings.secretDirectory],
      needsSecret: access.needsSecret(usesTLS: addresses.contains(where: \.usesTLS)),
      ports: Set(addresses.map(\.port)), hosts: Set(addresses.map(\.host)))
  }

  func warn(of addresses: [RedisAddress], _ logger: Logger) {
    access.warn(
      hosts: addresses.map(\.host), usesTLS: addresses.contains(where: \.usesTLS),
      addresses: Self.text(addresses), tlsScheme: "rediss", logger)
  }

  var timeoutArguments: [String] {
    timeout == Self.defaultTimeout ? [] : ["--redis-timeout", timeout.text]
  }

  /// The addresses in the format of `--redis-addresses`.
  static func text(_ addresses: [RedisAddress]) -> String {
    addresses.map { address in
      let url = address.usesTLS ? "rediss://\(address)" : "\(address)"
      guard address.database != 0 else { return url }
      return "\(address.usesTLS ? "" : "redis://")\(url)/\(address.database)"
    }.joined(separator: ",")
  }
}
