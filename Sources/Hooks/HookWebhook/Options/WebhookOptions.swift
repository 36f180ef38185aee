package import ArgumentParser
import HookAdmission
package import ServiceKit
import StoreAccess

/// The options that the `webhook` commands of both hooks have.
package struct WebhookOptions: ParsableArguments, Sendable {
  /// The flags of controller-runtime, on which the original hooks are built.
  package static let originalSettings: [OriginalSetting] = [
    .init("metrics-bind-address", use: "monitor-address"),
    .init("health-probe-bind-address", use: "monitor-address"),
    .init("enable-http2", because: "the webhook serves HTTP/1.1"),
    .init("zap-log-level", use: "log-level"),
  ]

  @Option("host", .string, help: "The listen address for admission requests.")
  var host = "0.0.0.0"

  @Option("port", .integer(in: 0...65535), help: "The port for admission requests.")
  var port = 9443

  @OptionGroup var certificates: CertificateOptions

  @Flag(
    "enable-secret-path",
    help: """
      Accept admission requests only from the API server. The webhook writes a random path to the \
      MutatingWebhookConfiguration that is named like its Service, and serves no other.
      """)
  var isPathSecret = false

  @Option(
    "client-ca-file", .file, help: "Require a client certificate signed by a CA in this PEM file.")
  var clientCAFile: String?

  @Option("monitor-address", .address, help: "The address for /metrics.")
  var monitorAddress = ListenAddress.tcp(host: "0.0.0.0", port: 8080)

  @Flag("metrics-secure", help: "Serve /metrics over TLS too.")
  var isMetricsSecure = false

  @Option("probe-address", .address, help: "The address for /healthz and /readyz.")
  var probeAddress = ListenAddress.tcp(host: "0.0.0.0", port: 8081)

  @Option(
    "operator-view", .choice,
    help: """
      Which clients can open the operator's page on the probe port: local (kubectl \
      port-forward), all or off. Unless it is off, the webhook reads the store in the background \
      for the page's timeline.
      """)
  var viewAccess = ViewAccess.local

  @Option(
    "claim-seconds", .seconds(in: 1...3600),
    help: """
      Seconds for which a lock or permit is reserved for an admitted Pod, until its sidecar \
      starts. A permit expires after --stale-threshold-seconds at the latest.
      """)
  package var claimTTL = Duration.seconds(120)

  @Option(
    "lameduck", .duration(in: .zero...(.seconds(300))),
    help: "How long to keep serving after SIGTERM while traffic drains.")
  var lameDuck = Duration.seconds(3)

  // Container and label names are built from it.
  @Option(
    "variant", .dnsLabel(maximumLength: 20),
    help: "Distinguishes several installations of the hook in one cluster (default: none).")
  package var variant: String?

  @Flag(
    "enable-controller",
    help: """
      Run the controller, which watches Pods, Jobs and Nodes. It runs the queue of Jobs, releases the \
      locks and permits of stopped Pods, labels holders, lets failing holders give way, wakes refused \
      workloads, evicts Pods from dead nodes and records Events. Also watch LimitRanges and \
      ResourceQuotas, to fit sidecars into them.
      """)
  var isControllerEnabled = false

  @Option(
    "service-name", .dnsLabel(),
    help: "The webhook's Service (default: the hook's name, followed by -<variant> if any).")
  var serviceName: String?

  @Option(
    "store-port", .integer(in: 1...65535),
    help: "With Leases, the port on which sidecars reach the webhook.")
  var storePort = 9444

  @Option(
    "store-address", .hostAndPort,
    help: "With Leases, the host:port that sidecars connect to (default: the Service's ClusterIP).")
  var storeAddress: ListenAddress?

  @Option(
    "sidecar-token-lifetime", .duration(in: .seconds(600)...(.seconds(30 * 86_400))),
    help: """
      With Leases, how long the tokens last that sidecars get from the webhook. Locks survive an \
      outage of the webhook for three quarters of this.
      """)
  var tokenLifetime = Duration.seconds(86_400)

  @OptionGroup var kubernetes: KubernetesOptions
  @OptionGroup var logging: LoggingOptions
  @OptionGroup(title: "Sidecar") var injection: InjectionOptions
  @OptionGroup(title: "Images") var registry: RegistryOptions

  package init() {}
}
