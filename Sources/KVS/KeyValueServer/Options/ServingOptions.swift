package import ArgumentParser
import ObjectStore
package import ServiceKit

/// The command-line options for listeners, limits and logging.
package struct ServingOptions: ParsableArguments {
  @Option(
    help: """
      The address to listen on: host:port, :port or unix:/path. A non-loopback address \
      needs --tokens-file, --trust-header or --allow-anonymous (default: 127.0.0.1:8080).
      """)
  package var address: String?

  @Option(help: "The address for /metrics, /healthz and /readyz (default: 127.0.0.1:8081).")
  package var monitorAddress: String?

  @Option(help: "How long in-flight requests may take during shutdown (default: 10s).")
  package var terminationGracePeriod: String?

  @Option(help: "How long to keep serving after SIGTERM before shutdown starts (default: 1s).")
  package var lameduck: String?

  @Flag(
    name: .customLong("http-keepalive"), inversion: .prefixedNo,
    help: "Serve several requests on one connection (default: yes).")
  package var httpKeepalive: Bool?

  @Option(help: "How long a connection may be idle, or a body may stall (default: 2m).")
  package var idleTimeout: String?

  @Option(
    help: """
      The maximum number of concurrent connections. At the limit, a new connection replaces \
      the longest idle one (default: 16384).
      """)
  package var maxConnections: String?

  @Option(help: "The maximum size of a value, such as 512MiB (default: 5GiB).")
  package var maxValueBytes: String?

  @Flag(inversion: .prefixedNo, help: "Log every request, with its key (default: no).")
  package var accessLog: Bool?

  @Flag(
    inversion: .prefixedNo,
    help: """
      Serve an HTML index for paths that end in /, for fsspec and rclone's http remote. Each \
      request for a missing key then costs a listing (default: no).
      """)
  package var directoryIndex: Bool?

  @OptionGroup package var access: AccessOptions

  package init() {}

  /// Validates the options. Errors are recorded in `reader`, and invalidate the result.
  package func resolve(
    _ reader: inout OptionReader, store: StoreConfiguration
  ) -> KeyValueConfiguration {
    var configuration = KeyValueConfiguration(store: store)
    configuration.address = reader.address(
      "address", flag: address, default: configuration.address)
    configuration.monitorAddress = reader.address(
      "monitor-address", flag: monitorAddress, default: configuration.monitorAddress)
    configuration.gracePeriod = reader.duration(
      "termination-grace-period", flag: terminationGracePeriod, default: configuration.gracePeriod,
      in: .zero...(.seconds(3600)))
    configuration.lameDuck = reader.duration(
      "lameduck", flag: lameduck, default: configuration.lameDuck, in: .zero...(.seconds(300)))
    configuration.keepsAlive = reader.bool("http-keepalive", flag: httpKeepalive, default: true)
    configuration.idleTimeout = reader.duration(
      "idle-timeout", flag: idleTimeout, default: configuration.idleTimeout,
      in: .milliseconds(100)...(.seconds(86_400)))
    configuration.maximumConnections = reader.integer(
      "max-connections", flag: maxConnections, default: configuration.maximumConnections,
      in: 1...1_000_000)
    configuration.maximumValueBytes = reader.value(
      "max-value-bytes", flag: maxValueBytes, default: configuration.maximumValueBytes,
      allowed: "a number of bytes from 1 to 5TiB, such as 512MiB"
    ) { ByteCount.parse($0).flatMap { (1...5 << 40).contains($0) ? $0 : nil } }
    if let limit = store.sizeLimit {
      configuration.maximumValueBytes = min(
        configuration.maximumValueBytes, limit.maximumValueBytes)
    }
    configuration.servesDirectoryIndex = reader.bool(
      "directory-index", flag: directoryIndex, default: false)
    configuration.logsEveryRequest = reader.bool("access-log", flag: accessLog, default: false)
    access.resolve(&reader, &configuration)
    return configuration
  }
}

/// Parses sizes with binary units.
enum ByteCount {
  /// Returns the bytes in a size such as `1024`, `64KiB`, `64Ki` or `64K`, or nil if it is invalid.
  static func parse(_ text: String) -> Int? {
    let digits = text.prefix { ("0"..."9").contains($0) }
    guard let number = Int(digits) else { return nil }
    let unit: Int
    switch text.dropFirst(digits.count) {
    case "", "B": unit = 1
    case "KiB", "Ki", "K": unit = 1 << 10
    case "MiB", "Mi", "M": unit = 1 << 20
    case "GiB", "Gi", "G": unit = 1 << 30
    case "TiB", "Ti", "T": unit = 1 << 40
    default: return nil
    }
    let (bytes, overflow) = number.multipliedReportingOverflow(by: unit)
    return overflow ? nil : bytes
  }
}
