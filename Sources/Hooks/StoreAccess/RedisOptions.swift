import ArgumentParser
import Logging
import Redis
import ServiceKit

/// The options for connecting to Redis.
struct RedisOptions: ParsableArguments, Sendable {
  private static let defaultTimeout = Duration.milliseconds(500)

  @Option(
    "redis-addresses", .redisAddresses,
    help: """
      Independent Redis servers, separated by commas. Each is host:port, or a URL such as \
      rediss://user@host:port/database?password-file=PATH&ca-file=PATH.
      """)
  var addresses = [RedisAddress(host: "127.0.0.1")]

  @Option(
    "redis-timeout", .duration(in: .milliseconds(1)...(.seconds(30))),
    help: "The timeout for one command on one Redis server. A lock's renewal waits longer.")
  var timeout = defaultTimeout

  @Option(
    "redis-credentials-directory", .credentialsDirectory,
    help: """
      A mounted Secret with any of the files username, password, ca.crt, tls.crt and tls.key for \
      Redis. They take precedence over the other credential options.
      """)
  private var mounted: StoreCredentials?

  @Option(
    "redis-ca-file", .file,
    help: "A PEM file of CAs to trust for the Redis servers (default: the system's).")
  private var authorityFile: String?

  @Option(
    "redis-certificate-file", .file, help: "A PEM file with the client certificate for Redis.")
  private var certificateFile: String?

  @Option("redis-key-file", .file, help: "A PEM file with the client key for Redis.")
  private var keyFile: String?

  @Option("redis-username", .string, help: "The Redis user. It needs a password.")
  private var username: String?

  @Option(
    secret: "redis-password",
    help: """
      A file with the Redis password, which is read at startup. Alternatively, set REDIS_PASSWORD.
      """)
  private var password: Secret?

  func validate() {
    if credentials.username != nil, credentials.password == nil {
      OptionContext.reject(
        "redis-username", value: nil, allowed: "a user together with a password (REDIS_PASSWORD)")
    }
  }

  var credentials: StoreCredentials {
    StoreCredentials(
      authorityFile: authorityFile, certificateFile: certificateFile, keyFile: keyFile,
      username: username, password: password
    ).overridden(by: mounted)
  }

  func configuration(of address: RedisAddress, clientName: String) -> RedisConfiguration {
    let credentials = credentials
    var redis = RedisConfiguration(address: address)
    // Setting up a connection takes several commands, so it must not have less time than one.
    redis.connectTimeout = max(redis.connectTimeout, timeout)
    redis.clientName = clientName
    redis.credentials = credentials.password.map {
      RedisCredentials(username: credentials.username, password: $0.reveal)
    }
    if address.usesTLS {
      var tls = RedisTLS()
      tls.caFile = credentials.authorityFile
      tls.certificateFile = credentials.certificateFile
      tls.keyFile = credentials.keyFile
      redis.tls = tls
    }
    return redis
  }

  /// Adds what a sidecar needs to reach `addresses`, which it gets with `flag`.
  func add(_ addresses: [RedisAddress], as flag: String, to access: inout SidecarStoreAccess) {
    access.add(flag, addresses.text)
    if timeout != Self.defaultTimeout { access.add("--redis-timeout", timeout.text) }
    access.addCredentials(
      credentials, as: "--redis-credentials-directory",
      usesTLS: addresses.contains(where: \.usesTLS))
    if addresses.contains(where: { $0.passwordFile != nil || $0.tls != nil }) {
      access.needsSecret = true
    }
    access.ports.formUnion(addresses.map(\.port))
    access.hosts.formUnion(addresses.map(\.host))
  }

  func warn(of addresses: [RedisAddress], _ logger: Logger) {
    credentials.warn(
      hosts: addresses.map(\.host), usesTLS: addresses.contains(where: \.usesTLS),
      addresses: addresses.text, tlsScheme: "rediss", logger)
  }
}

extension OptionFormat<[RedisAddress]> {
  /// Redis addresses without passwords, because arguments and Pod manifests are widely readable.
  static var redisAddresses: Self {
    Self(
      allowed: "different servers as host:port or redis(s)://host:port, separated by commas",
      describe: { $0.text },
      parse: { text in
        let addresses = try RedisAddress.list(parsing: text)
        guard addresses.allSatisfy({ $0.credentials == nil }) else {
          throw ValidationError(
            "put the password into ?password-file=PATH, REDIS_PASSWORD or "
              + "--redis-credentials-directory")
        }
        guard addresses.allSatisfy({ $0.tls?.serverName == nil }) else {
          throw ValidationError("sidecars verify the host, so use that instead of server-name")
        }
        return addresses
      }
    )
    // A URL may contain a password even if it is truncated.
    .hidingText { $0.contains("://") }
  }
}

extension [RedisAddress] {
  /// The addresses in the format of `--redis-addresses`, without the webhook's user and files.
  var text: String {
    map { address in
      let url = address.usesTLS ? "rediss://\(address)" : "\(address)"
      guard address.database != 0 else { return url }
      return "\(address.usesTLS ? "" : "redis://")\(url)/\(address.database)"
    }.joined(separator: ",")
  }
}
