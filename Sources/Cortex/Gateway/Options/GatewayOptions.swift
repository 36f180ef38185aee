package import ArgumentParser
package import ServiceKit

/// The command-line flags of `cortex-api serve`.
package struct GatewayOptions: ParsableArguments {
  @Option(help: "The address to listen on (default: 127.0.0.1).")
  package var host: String?

  @Option(help: "The port to listen on (default: 8080).")
  package var port: String?

  @Option(
    help: """
      The address for /metrics, /healthz, /readyz and /spend, which need no authentication \
      (default: 127.0.0.1:8081).
      """)
  package var monitorAddress: String?

  @Option(help: "How long requests in flight may take after SIGTERM, in seconds (default: 10).")
  package var terminationGracePeriodSeconds: String?

  @Option(help: "How long to keep serving after SIGTERM before draining (default: 1s).")
  package var lameduck: String?

  @Option(help: "How long a stream may be idle before a keep-alive comment (default: 15s).")
  package var sseKeepAliveInterval: String?

  @Option(help: "The maximum number of client connections (default: 16384).")
  package var maxConnections: String?

  @Option(
    help: """
      The maximum total size of buffered request bodies, in bytes. One user may take half of it \
      (default: 268435456).
      """)
  package var maxBodyBytesInFlight: String?

  @OptionGroup(title: "Provider") package var provider: ProviderOptions
  @OptionGroup(title: "Users and budgets") package var users: UserOptions
  @OptionGroup(title: "Redis and streams") package var store: StoreOptions
  @OptionGroup(title: "Flex circuit breaker") package var breaker: BreakerOptions
  @OptionGroup(title: "Agents") package var agents: AgentOptions

  package init() {}

  /// Combines flags, environment variables and defaults. The result is valid only if `reader` has
  /// recorded no error.
  package func resolve(_ reader: inout OptionReader) -> GatewayConfiguration {
    var configuration = GatewayConfiguration()
    let host = reader.value(
      "host", flag: host, default: "127.0.0.1", allowed: "an IP address or a name of this machine"
    ) { $0.isEmpty || $0.contains("/") ? nil : $0 }
    configuration.address = .tcp(
      host: host, port: reader.integer("port", flag: port, default: 8080, in: 0...65535))
    configuration.monitorAddress = reader.address(
      "monitor-address", flag: monitorAddress, default: configuration.monitorAddress)
    configuration.gracePeriod = .seconds(
      reader.integer(
        "termination-grace-period-seconds", flag: terminationGracePeriodSeconds, default: 10,
        in: 0...3600))
    configuration.lameDuck = reader.duration(
      "lameduck", flag: lameduck, default: configuration.lameDuck, in: .zero...(.seconds(300)))
    configuration.keepAliveInterval = reader.duration(
      "sse-keep-alive-interval", flag: sseKeepAliveInterval,
      default: configuration.keepAliveInterval, in: (.milliseconds(10))...(.seconds(3600)))
    configuration.maximumConnections = reader.integer(
      "max-connections", flag: maxConnections, default: configuration.maximumConnections,
      in: 1...1_000_000)
    configuration.maximumBodyBytesInFlight = reader.integer(
      "max-body-bytes-in-flight", flag: maxBodyBytesInFlight,
      default: configuration.maximumBodyBytesInFlight,
      in: configuration.maximumBodyBytes...(1 << 40))
    provider.resolve(&reader, &configuration)
    users.resolve(&reader, &configuration)
    store.resolve(&reader, &configuration)
    breaker.resolve(&reader, &configuration)
    agents.resolve(&reader, &configuration.agents)
    return configuration
  }
}
