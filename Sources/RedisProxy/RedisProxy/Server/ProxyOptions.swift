import ArgumentParser
import NIOCore
import RedisUpstream
import ServiceKit

/// The options of the proxy, except those for logging.
package struct ProxyOptions: ParsableArguments, Sendable {
  @Option(
    "address", .address,
    help: "The address to listen on for clients: host:port, unix:/path or unix:@name.")
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 16379)

  @Option("monitor-address", .address, help: "The address for /metrics, /healthz and /readyz.")
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8080)

  @Option(
    "read-your-writes", .timeAmount(),
    help: "How long after a write the same connection's reads go to the primary.")
  var readYourWrites = TimeAmount.zero

  @Option(
    "max-connections", .integer(in: 1...1_000_000),
    help: """
      The maximum number of clients. Further clients wait for up to --connect-timeout and are \
      then refused.
      """)
  var maximumConnections = 10_000

  @Option(
    "threads", .integer(in: 1...64),
    help: "The number of worker threads. Each has its own server connections.")
  var eventLoops = 1

  @Option(
    "cert-dir", .directory,
    help: "Serve clients over TLS with tls.crt and tls.key from this directory.")
  var certificateDirectory: String?

  @Option(
    "client-ca-file", .file,
    help: "Require client certificates, and verify them with this CA bundle (PEM).")
  var clientCAFile: String?

  @OptionGroup var shutdown: ShutdownOptions
  @OptionGroup var upstream: UpstreamOptions

  package init() {}

  package func validate() {
    if clientCAFile != nil, certificateDirectory == nil {
      OptionContext.reject(
        "client-ca-file", value: nil, allowed: "a file only if --cert-dir is set")
    }
  }
}
