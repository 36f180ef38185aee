package import ArgumentParser
package import ServiceKit

/// The `webhook` options for its listeners, TLS and shutdown. The operator view is a status web
/// page.
package struct WebhookOptions: ParsableArguments {
  @Option(help: "The listen address for admission requests (default: 0.0.0.0).")
  package var host: String?

  @Option(help: "The port for admission requests (default: 9443).")
  package var port: String?

  @OptionGroup var certificates: CertificateOptions

  @Option(help: "The address for /metrics (default: 0.0.0.0:8080).")
  package var metricsBindAddress: String?

  @Flag(inversion: .prefixedNo, help: "Serve /metrics over TLS too (default: no).")
  package var metricsSecure: Bool?

  @Option(help: "The address for /healthz and /readyz (default: 0.0.0.0:8081).")
  package var healthProbeBindAddress: String?

  @Option(
    help: """
      Which clients can open the operator's page on the probe port: local (kubectl \
      port-forward), all or off. Unless it is off, the webhook reads the store in the background \
      for the page's timeline (default: local).
      """)
  package var operatorView: String?

  @Option(
    name: .customLong("client-ca-file"),
    help: "Require a client certificate signed by a CA in this PEM file.",
    completion: .file())
  package var clientCAFile: String?

  @Option(
    help: """
      Seconds for which a lock or permit is reserved for an admitted Pod, until its sidecar \
      starts (1 to 3600). A permit expires after --stale-threshold-seconds at the \
      latest (default: 120).
      """)
  package var claimSeconds: String?

  @Option(help: "How long to keep serving after SIGTERM while traffic drains (default: 3s).")
  package var lameduck: String?

  package init() {}

  package func resolve(_ reader: inout OptionReader) -> WebhookConfiguration {
    WebhookConfiguration(
      host: reader.string("host", flag: host, default: "0.0.0.0"),
      port: reader.integer("port", flag: port, default: 9443, in: 0...65535),
      certificates: certificates.resolve(&reader),
      metricsAddress: reader.address(
        "metrics-bind-address", flag: metricsBindAddress,
        default: .tcp(host: "0.0.0.0", port: 8080)),
      isMetricsSecure: reader.bool("metrics-secure", flag: metricsSecure, default: false),
      probeAddress: reader.address(
        "health-probe-bind-address", flag: healthProbeBindAddress,
        default: .tcp(host: "0.0.0.0", port: 8081)),
      viewAccess: reader.choice("operator-view", flag: operatorView, default: .local),
      clientCAFile: reader.string("client-ca-file", flag: clientCAFile),
      claimTTL: .seconds(
        reader.integer("claim-seconds", flag: claimSeconds, default: 120, in: 1...3600)),
      lameDuck: reader.duration(
        "lameduck", flag: lameduck, default: .seconds(3), in: .zero...(.seconds(300))))
  }
}

/// The resolved `WebhookOptions`.
package struct WebhookConfiguration: Sendable {
  var host: String
  var port: Int
  var certificates: CertificateSource
  var metricsAddress: ListenAddress
  var isMetricsSecure: Bool
  var probeAddress: ListenAddress
  var viewAccess: ViewAccess
  var clientCAFile: String?
  /// How long a lock or permit acquired at admission lasts if no sidecar takes it over.
  package var claimTTL: Duration
  /// How long to keep serving after SIGTERM.
  var lameDuck: Duration
}
