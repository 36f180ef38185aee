package import ArgumentParser
package import NIOCore
package import Redis
import ServiceKit

/// The options for the Redis servers, and for the connections to them.
package struct UpstreamOptions: ParsableArguments, Sendable {
  @Option(
    "remote-address", .servers,
    help: """
      The primary, as host:port or a redis:// or rediss:// URL. With a comma-separated list, or \
      a name with several addresses, the proxy finds the primary among them. For a cluster, \
      name any of its nodes (default: 127.0.0.1:6379).
      """)
  package var primary: [RedisAddress]?

  @Flag("reader-routing", help: "Send read-only commands to the replicas.")
  package var splitsReads = false

  @Option(
    "reader-remote-address", .servers,
    help: """
      The replicas for --reader-routing, separated by commas. A name may have several addresses \
      (default: the replicas that the sentinels report, or --remote-address).
      """)
  package var reader: [RedisAddress]?

  @Option(
    "connect-timeout", .timeAmount(in: .milliseconds(10)...(.seconds(3600))),
    help: "How long a command waits for a connection to a server, including DNS and login.")
  package var connectTimeout = TimeAmount.seconds(10)

  @Option(
    "max-reply-buffer-bytes", .bytes(in: (1 << 20)...(1 << 40)),
    help: """
      The maximum size of the unread replies of all clients together. Keep it below the \
      container's memory limit.
      """)
  package var maximumReplyBuffer = 256 << 20

  @Option(
    "max-idle-connections", .integer(in: 0...65_535),
    help: """
      The maximum number of idle dedicated connections. Transactions, subscriptions and blocking \
      commands use dedicated connections.
      """)
  package var maximumIdleConnections = 64

  @Option(
    "min-idle-connections", .integer(in: 0...65_535),
    help: "The number of idle dedicated connections that --max-idle-time never closes.")
  var minimumIdleConnections = 0

  @Option("max-idle-time", .timeAmount(), help: "How long a server connection may be idle.")
  package var maximumIdleTime = TimeAmount.minutes(5)

  @Option(
    "max-lifetime", .timeAmount(),
    help: "The lifetime of a server connection, give or take 10%, or 0s for no limit.")
  var maximumLifetime = TimeAmount.zero

  @OptionGroup(title: "Topology") package var topology: TopologyOptions
  @OptionGroup(title: "Credentials and TLS") package var security: SecurityOptions
  @OptionGroup(title: "Sentinel") private var sentinels: SentinelOptions

  package init() {}

  /// Nil if the servers are listed in `primary` and `reader`.
  package var sentinel: SentinelOptions? { sentinels.isEnabled ? sentinels : nil }

  /// The configured servers of a role. It is empty if the sentinels report them.
  package func addresses(_ role: UpstreamRole) -> [RedisAddress] {
    if role == .reader, splitsReads, let reader { return reader }
    return primary ?? (sentinels.isEnabled ? [] : [RedisAddress(host: "127.0.0.1")])
  }

  package func validate() {
    if primary != nil, sentinels.isEnabled {
      OptionContext.reject(
        "remote-address", value: nil, allowed: "either this or --sentinel-address, not both")
    }
    for address in addresses(.primary) + addresses(.reader) {
      do {
        _ = try address.login(fallback: security.credentials)
      } catch {
        return OptionContext.reject("remote-address", value: nil, allowed: "a login (\(error))")
      }
    }
    let sentinelsUseTLS = sentinel?.addresses.contains(where: \.usesTLS) ?? false
    let urlWithTLS = (addresses(.primary) + addresses(.reader)).first(where: \.usesTLS)
    if security.tls != RedisTLS(), security.tls(for: urlWithTLS) == nil, !sentinelsUseTLS {
      OptionContext.reject(
        "remote-tls", value: nil,
        allowed: "true, or a rediss:// address, if a CA, a certificate or a server name is set")
    }
  }
}

extension OptionFormat<[RedisAddress]> {
  /// Redis servers, separated by commas. A URL may contain a password.
  static var servers: Self {
    Self(
      allowed: "host:port or a redis:// URL without a database number, or several",
      isSensitive: true
    ) { text in
      let addresses = try RedisAddress.list(parsing: text)
      return addresses.allSatisfy { $0.database == 0 } ? addresses : nil
    }
  }
}
