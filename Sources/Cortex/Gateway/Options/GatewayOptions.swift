import Accounting
import AgentService
import ArgumentParser
import Providers
import Redis
import ServiceKit

/// The options of `cortex-api serve`, except those for logging.
package struct GatewayOptions: ParsableArguments, Sendable {
  @Option("address", .address, help: "The address to listen on: host:port, :port or unix:/path.")
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 8080)

  @Option(
    "monitor-address", .address,
    help: "The address of the operator's page, metrics and probes. See --operator-view.")
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8081)

  @Option(
    "operator-view", .choice,
    help: """
      Which clients can open the operator's page and the spend reports on the monitor address: local \
      (this machine, or kubectl port-forward), all or off.
      """)
  var viewAccess = ViewAccess.local

  @Option(
    "cors-origins",
    .list(of: "origins such as https://example.com, or *") {
      $0 == "*" || ($0.contains("://") && !$0.hasSuffix("/")) ? $0 : nil
    }, help: "Comma-separated origins whose pages may send requests without credentials, or *.")
  var origins: [String] = []

  @Option(
    "state-file", .file,
    help: """
      Without Redis, the file that keeps budgets, spend, personal keys and the owners of IDs, or none. Only \
      one gateway can use it (default: the path of --api-keys-file, followed by .state).
      """)
  var stateFile: String?

  @OptionGroup var shutdown: ShutdownOptions

  @Option(
    "sse-keep-alive-interval", .duration(in: .milliseconds(10)...(.seconds(3600))),
    help: "How long a stream may be idle before a keep-alive comment.")
  var keepAliveInterval = Duration.seconds(15)

  @Option(
    "max-connections", .integer(in: 1...1_000_000),
    help: "The maximum number of client connections.")
  var maximumConnections = 16_384

  @Option(
    "max-body-bytes-in-flight", .bytes(in: GatewayOptions.maximumBodyBytes...(1 << 40)),
    help: "The maximum total size of buffered request bodies. One user may take half of it.")
  var maximumBodyBytesInFlight = 256 << 20

  @OptionGroup(title: "Provider") var provider: ProviderOptions
  @OptionGroup(title: "Users and budgets") var users: UserOptions
  @OptionGroup(title: "Redis") var redis: RedisOptions
  @OptionGroup(title: "Agents") var agents: AgentOptions

  /// The size limit of one request body.
  static let maximumBodyBytes = 32 << 20

  package init() {}

  /// Where the state is saved without Redis; nil if nowhere.
  var statePath: String? {
    stateFile == "none" ? nil : stateFile ?? users.keysFile.map { $0 + ".state" }
  }

  package func validate() {
    if let stateFile, statePath != nil, redis.configuration != nil {
      OptionContext.reject(
        "state-file", value: stateFile, allowed: "none, because --redis-address keeps the state")
    }
    if users.reliesOnLoopback, !address.isLoopback {
      OptionContext.reject(
        "address", value: "\(address)",
        allowed: "a loopback address, unless you set --api-keys-file, "
          + "--trust-user-header or --allow-anonymous")
    }
  }
}
