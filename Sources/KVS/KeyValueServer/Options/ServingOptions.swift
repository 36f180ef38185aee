import ArgumentParser
package import Logging
import ObjectStore
import ServiceKit

/// The options of http-kvs, except those for logging.
package struct ServingOptions: ParsableArguments, Sendable {
  @Option(
    "address", .address,
    help: """
      The address to listen on: host:port, :port or unix:/path. A non-loopback address needs \
      --tokens-file, --trust-header or --allow-anonymous.
      """)
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 8080)

  @Option("monitor-address", .address, help: "The address for /metrics, /healthz and /readyz.")
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8081)

  @OptionGroup var shutdown: ShutdownOptions

  @Option(
    "idle-timeout", .duration(in: .milliseconds(100)...(.seconds(86_400))),
    help: "How long a client may pause: between two requests, in an upload or in a download.")
  var idleTimeout = Duration.seconds(120)

  @Option(
    "max-connections", .integer(in: 1...1_000_000),
    help: """
      The maximum number of concurrent connections. At the limit, a new connection replaces the \
      longest idle one.
      """)
  var maximumConnections = 16_384

  @Option("max-value-bytes", .bytes(in: 1...(5 << 40)), help: "The maximum size of a value.")
  private var valueLimit = 5 << 30

  @Flag("access-log", help: "Log every request, with its key, credential and client address.")
  var logsEveryRequest = false

  @Flag(
    "directory-index",
    help: """
      Serve an HTML index for paths that end in /, for fsspec and rclone's http remote. Each \
      request for a missing key then costs a listing.
      """)
  var servesDirectoryIndex = false

  @OptionGroup(title: "Access") var access: AccessOptions
  @OptionGroup(title: "Store") private var storeOptions: StoreOptions

  package init() {}

  /// The storage backend.
  package var store: StoreConfiguration { storeOptions.configuration }

  /// `--max-value-bytes`, or less if the store's size is limited.
  var maximumValueBytes: Int { min(valueLimit, store.sizeLimit?.maximumValueBytes ?? .max) }

  /// The rule for requests without credentials.
  var browsers: BrowserGuard {
    BrowserGuard(
      listeningOn: address, allowsAnonymous: access.allowsAnonymous, origins: access.origins)
  }

  private var isOpenToOtherMachines: Bool { !access.requiresAuthentication && !address.isLoopback }

  package func validate() {
    if isOpenToOtherMachines, !access.allowsAnonymous {
      OptionContext.reject(
        "address", value: "\(address)",
        allowed: "a loopback address, because authentication is off: set --tokens-file or "
          + "--trust-header, or --allow-anonymous to give every client full access")
    }
  }

  /// Logs a warning for each setting that risks data or access.
  package func logWarnings(to logger: Logger) {
    store.logWarnings(to: logger)
    if isOpenToOtherMachines {
      logger.warning(
        "authentication is off: every client has full access", metadata: ["address": "\(address)"])
    }
  }
}
