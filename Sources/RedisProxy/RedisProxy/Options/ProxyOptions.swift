package import ArgumentParser
import Core
import NIOCore
import Redis
package import ServiceKit

/// The command-line options. Each has an environment variable of the same name in upper case.
package struct ProxyOptions: ParsableArguments {
  @Option(
    help: """
      The address to listen on for clients: host:port, unix:/path or unix:@name (default: \
      127.0.0.1:16379).
      """)
  package var localAddress: String?
  @Option(
    help: """
      The primary, as host:port or a redis:// or rediss:// URL. With a comma-separated list, or \
      a name with several addresses, the proxy finds the primary among them (default: \
      127.0.0.1:6379).
      """)
  package var remoteAddress: String?
  @Option(help: "The address to serve metrics and probes on (default: 127.0.0.1:8080).")
  package var monitorAddress: String?
  @Flag(inversion: .prefixedNo, help: "Send read-only commands to the replicas (default: no).")
  package var readerRouting: Bool?
  @Option(
    help: """
      The replicas for --reader-routing, separated by commas. A name may have several addresses \
      (default: the replicas that the sentinels report, or --remote-address).
      """)
  package var readerRemoteAddress: String?
  @Option(
    help: """
      How long a command waits for a connection to a server, including DNS and login (default: \
      10s).
      """)
  package var connectTimeout: String?
  @Option(
    help: """
      The maximum number of clients. Further clients wait for up to --connect-timeout and are \
      then refused (default: 10000).
      """)
  package var maxConnections: String?
  @Option(
    help: """
      The maximum size of the unread replies of all clients together. Keep it below the \
      container's memory limit (default: 268435456, or 256 MiB).
      """)
  package var maxReplyBufferBytes: String?
  @Option(
    help: """
      The maximum number of idle dedicated connections. Transactions, subscriptions and blocking \
      commands use dedicated connections (default: 64).
      """)
  package var maxIdleConnections: String?
  @Option(
    help: """
      The number of idle dedicated connections that --max-idle-time never closes (default: 0).
      """)
  package var minIdleConnections: String?
  @Option(help: "How long a server connection may be idle (default: 5m).")
  package var maxIdleTime: String?
  @Option(help: "The maximum lifetime of a server connection, or 0s for no limit (default: 0s).")
  package var maxLifetime: String?
  @Option(help: "The random variation of --max-lifetime, as a fraction from 0 to 1 (default: 0.1).")
  package var jitterPercentage: String?
  @Flag(
    inversion: .prefixedNo,
    help: """
      Prefer replicas in the same topology as this Pod, such as its zone. Requires --topologies \
      and --own-ip (default: no).
      """)
  package var topologyAwareRouting: Bool?
  @Option(help: "The networks of each topology, such as a=10.0.0.0/20,b=10.0.16.0/20.")
  package var topologies: String?
  @Option(help: "This Pod's IP address, which determines its topology.")
  package var ownIp: String?
  @Option(
    help: "How long after a write the same connection's reads go to the primary (default: 0s).")
  package var readYourWrites: String?
  @Option(help: "The Redis user for clients that do not log in.")
  package var remoteUsername: String?
  @Option(
    help: "A file that contains --remote-username. It is reloaded when it changes.",
    completion: .file())
  package var remoteUsernameFile: String?
  @Option(
    help: """
      A file with the Redis password for clients that do not log in. It is reloaded when it \
      changes. Alternatively, set REMOTE_PASSWORD.
      """, completion: .file())
  package var remotePasswordFile: String?
  @Flag(
    name: .customLong("remote-tls"), inversion: .prefixedNo,
    help: "Connect to the servers with TLS (default: no).")
  package var remoteTLS: Bool?
  @Option(
    name: .customLong("remote-tls-ca-file"), help: "The CA bundle (PEM) that verifies the servers.",
    completion: .file())
  package var remoteTLSCAFile: String?
  @Option(
    name: .customLong("remote-tls-cert-file"), help: "The proxy's client certificate (PEM).",
    completion: .file())
  package var remoteTLSCertificateFile: String?
  @Option(
    name: .customLong("remote-tls-key-file"), help: "The key of the client certificate (PEM).",
    completion: .file())
  package var remoteTLSKeyFile: String?
  @Option(
    name: .customLong("remote-tls-server-name"),
    help: "The name to verify in the servers' certificates.")
  package var remoteTLSServerName: String?
  @Option(
    help: """
      The sentinels that report the primary and its replicas, separated by commas. Each is a \
      host, with port 26379 unless given, or a redis:// URL. Replaces --remote-address.
      """)
  package var sentinelAddress: String?
  @Option(help: "The name under which the sentinels monitor the primary.")
  package var sentinelMasterName: String?
  @Option(help: "The proxy's user on the sentinels.")
  package var sentinelUsername: String?
  @Option(
    help: "A file that contains --sentinel-username. It is reloaded when it changes.",
    completion: .file())
  package var sentinelUsernameFile: String?
  @Option(
    help: """
      A file with the password for the sentinels. It is reloaded when it changes. Alternatively, \
      set SENTINEL_PASSWORD.
      """, completion: .file())
  package var sentinelPasswordFile: String?
  @Flag(
    name: .customLong("sentinel-tls"),
    inversion: .prefixedNo,
    help: "Connect to the sentinels with TLS, using the --remote-tls files (default: no)."
  )
  package var sentinelTLS: Bool?
  @Option(
    name: .customLong("local-tls-cert-dir"),
    help: "Serve clients over TLS with tls.crt and tls.key from this directory.",
    completion: .directory)
  package var localTLSDirectory: String?
  @Option(
    name: .customLong("local-tls-client-ca-file"),
    help: "Require client certificates, and verify them with this CA bundle (PEM).",
    completion: .file())
  package var localTLSCAFile: String?
  @Option(help: "How long clients may take to finish during shutdown (default: 10s).")
  package var terminationGracePeriod: String?
  @Option(help: "How long new clients are still accepted during shutdown (default: 1s).")
  package var lameduck: String?
  @Option(help: "Whether to use HTTP keep-alive on --monitor-address (default: true).")
  package var httpKeepalive: String?
  @Option(help: "The number of worker threads. Each has its own server connections (default: 1).")
  package var threads: String?

  package init() {}

  /// Builds the configuration. Invalid values are recorded in `reader`.
  package func resolve(_ reader: inout OptionReader) -> ProxyConfiguration {
    let localhost = RedisAddress(host: "127.0.0.1")
    let primary = resolveAddresses("remote-address", remoteAddress, &reader)
    let sentinel = resolveSentinel(&reader)
    if primary != nil, sentinel != nil {
      reader.reject(
        "remote-address", value: nil, allowed: "either this or --sentinel-address, not both")
    }
    var configuration = ProxyConfiguration(primary: sentinel == nil ? primary ?? [localhost] : [])
    configuration.sentinel = sentinel
    configuration.localAddress = reader.address(
      "local-address", flag: localAddress, default: configuration.localAddress)
    configuration.splitsReads = reader.bool(
      "reader-routing", flag: readerRouting, default: false)
    configuration.reader =
      resolveAddresses("reader-remote-address", readerRemoteAddress, &reader) ?? []
    configuration.connectTimeout = resolveDuration(
      "connect-timeout", connectTimeout, default: .seconds(10),
      in: .milliseconds(10)...(.seconds(3600)), &reader)
    configuration.maximumConnections = reader.integer(
      "max-connections", flag: maxConnections, default: 10_000, in: 1...1_000_000)
    configuration.maximumReplyBuffer = reader.integer(
      "max-reply-buffer-bytes", flag: maxReplyBufferBytes, default: 256 << 20,
      in: (1 << 20)...(1 << 40))
    configuration.maximumIdleConnections = reader.integer(
      "max-idle-connections", flag: maxIdleConnections, default: 64, in: 0...65_535)
    configuration.minimumIdleConnections = reader.integer(
      "min-idle-connections", flag: minIdleConnections, default: 0, in: 0...65_535)
    configuration.maximumIdleTime = resolveDuration(
      "max-idle-time", maxIdleTime, default: .seconds(300), &reader)
    let lifetime = resolveDuration("max-lifetime", maxLifetime, default: .zero, &reader)
    configuration.maximumLifetime = lifetime > .zero ? lifetime : nil
    configuration.jitter = reader.value(
      "jitter-percentage", flag: jitterPercentage, default: 0.1, allowed: "a number from 0 to 1"
    ) { Double($0).flatMap { (0...1).contains($0) ? $0 : nil } }
    configuration.readYourWrites = resolveDuration(
      "read-your-writes", readYourWrites, default: .zero, &reader)
    configuration.eventLoops = reader.integer("threads", flag: threads, default: 1, in: 1...64)
    resolveTopologies(&reader, &configuration)
    resolveSecurity(&reader, &configuration)
    return configuration
  }

  private func resolveTopologies(
    _ reader: inout OptionReader, _ configuration: inout ProxyConfiguration
  ) {
    let isEnabled = reader.bool(
      "topology-aware-routing", flag: topologyAwareRouting, default: false)
    let topologies = reader.list(
      "topologies", flag: topologies, default: [], of: "name=CIDR pairs"
    ) { text -> ProxyConfiguration.Topology? in
      let parts = text.split(separator: "=", maxSplits: 1)
      guard parts.count == 2, let range = AddressRange(parts[1]) else { return nil }
      return ProxyConfiguration.Topology(name: String(parts[0]), range: range)
    }
    let address = reader.value("own-ip", flag: ownIp, allowed: "an IP address") {
      try? SocketAddress(ipAddress: $0, port: 0)
    }
    guard isEnabled else { return }
    if topologies.isEmpty {
      reader.reject(
        "topologies", value: nil, allowed: "name=CIDR pairs, for topology-aware routing")
    }
    if address == nil {
      reader.reject("own-ip", value: nil, allowed: "this Pod's address, for topology-aware routing")
    }
    configuration.topologies = topologies
    configuration.ownAddress = address
  }

  private func resolveSentinel(_ reader: inout OptionReader) -> SentinelConfiguration? {
    let name = reader.string("sentinel-master-name", flag: sentinelMasterName) ?? ""
    let usesTLS = reader.bool("sentinel-tls", flag: sentinelTLS, default: false)
    let (credentials, files) = resolveCredentials(
      "sentinel", username: sentinelUsername, usernameFile: sentinelUsernameFile,
      passwordFile: sentinelPasswordFile, &reader)
    guard let text = reader.string("sentinel-address", flag: sentinelAddress) else {
      if !name.isEmpty || usesTLS || credentials != nil {
        reader.reject(
          "sentinel-address", value: nil, allowed: "host:port,… if other sentinel options are set")
      }
      return nil
    }
    if name.isEmpty {
      reader.reject(
        "sentinel-master-name", value: nil, allowed: "the name in the sentinels' `sentinel monitor`"
      )
    }
    var addresses = resolveAddresses("sentinel-address", text, &reader) ?? []
    let hasExplicitServerPort = text.split(separator: ":").dropFirst().contains {
      $0.hasPrefix("6379")
    }
    for index in addresses.indices {
      if usesTLS { addresses[index].usesTLS = true }
      // The parser defaults to the server port, not the Sentinel port.
      if addresses[index].port == RedisAddress.defaultPort, !hasExplicitServerPort {
        addresses[index].port = 26379
      }
    }
    return SentinelConfiguration(
      addresses: addresses, masterName: name, credentials: credentials, credentialFiles: files)
  }

  /// Reads the user name and password options that start with `prefix`.
  private func resolveCredentials(
    _ prefix: String, username flag: String?, usernameFile: String?, passwordFile: String?,
    _ reader: inout OptionReader
  ) -> (RedisCredentials?, CredentialFiles) {
    let variable = prefix.uppercased()
    var files = CredentialFiles()
    files.password = passwordFile ?? reader.variable("\(variable)_PASSWORD_FILE")
    var username = flag
    if flag == nil {
      username = reader.secret("\(prefix)-username", file: usernameFile)?.reveal
      files.username = usernameFile ?? reader.variable("\(variable)_USERNAME_FILE")
    } else if usernameFile != nil {
      reader.reject(
        "\(prefix)-username", value: flag,
        allowed: "either this or --\(prefix)-username-file, not both")
    }
    if let password = reader.secret("\(prefix)-password", file: passwordFile) {
      return (RedisCredentials(username: username, password: password.reveal), files)
    }
    if let username {
      reader.reject(
        "\(prefix)-username", value: username,
        allowed: "a user name together with --\(prefix)-password-file")
    }
    return (nil, files)
  }

  private func resolveSecurity(
    _ reader: inout OptionReader, _ configuration: inout ProxyConfiguration
  ) {
    let (credentials, files) = resolveCredentials(
      "remote", username: remoteUsername, usernameFile: remoteUsernameFile,
      passwordFile: remotePasswordFile, &reader)
    configuration.credentials = credentials
    configuration.credentialFiles = files
    let caFile = reader.string("remote-tls-ca-file", flag: remoteTLSCAFile)
    let certificate = reader.string("remote-tls-cert-file", flag: remoteTLSCertificateFile)
    let key = reader.string("remote-tls-key-file", flag: remoteTLSKeyFile)
    let name = reader.string("remote-tls-server-name", flag: remoteTLSServerName)
    if (certificate == nil) != (key == nil) {
      reader.reject(
        "remote-tls-cert-file", value: certificate,
        allowed: "a certificate together with --remote-tls-key-file, or neither")
    }
    let tls = RedisTLS(
      caFile: caFile, certificateFile: certificate, keyFile: key, serverName: name)
    configuration.sentinel?.tls = tls
    let sentinelsUseTLS = configuration.sentinel?.addresses.contains(where: \.usesTLS) ?? false
    if reader.bool("remote-tls", flag: remoteTLS, default: false) {
      configuration.remoteTLS = tls
    } else if tls != RedisTLS(), !sentinelsUseTLS {
      reader.reject("remote-tls", value: nil, allowed: "true if other --remote-tls options are set")
    }
    configuration.certificateDirectory = reader.string(
      "local-tls-cert-dir", flag: localTLSDirectory)
    configuration.clientCAFile = reader.string(
      "local-tls-client-ca-file", flag: localTLSCAFile)
    if configuration.clientCAFile != nil, configuration.certificateDirectory == nil {
      reader.reject(
        "local-tls-client-ca-file", value: nil,
        allowed: "a file only if --local-tls-cert-dir is set")
    }
  }

  /// Parses an option that lists server addresses.
  private func resolveAddresses(
    _ name: String, _ flag: String?, _ reader: inout OptionReader
  ) -> [RedisAddress]? {
    guard let text = reader.string(name, flag: flag) else { return nil }
    do {
      let addresses = try RedisAddress.list(parsing: text)
      guard addresses.allSatisfy({ $0.database == 0 }) else {
        reader.reject(name, value: nil, allowed: "an address without a database number")
        return nil
      }
      return addresses
    } catch {
      // The text may hold a password.
      reader.reject(
        name, value: nil, allowed: "host:port or a redis:// URL, or several (\(error.message))")
      return nil
    }
  }

  private func resolveDuration(
    _ name: String, _ flag: String?, default fallback: Duration,
    in range: ClosedRange<Duration> = .zero...(.seconds(31_536_000)), _ reader: inout OptionReader
  ) -> TimeAmount {
    TimeAmount(reader.duration(name, flag: flag, default: fallback, in: range))
  }
}
