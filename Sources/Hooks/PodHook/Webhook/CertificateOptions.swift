import ArgumentParser
import Kubernetes
import Logging
import NIOPosix
import OTLP
import ServiceKit
import ServiceLifecycle
import TLS

/// The `webhook` options for its serving certificate.
struct CertificateOptions: ParsableArguments {
  private enum Mode: String, CaseIterable {
    case files
    case selfManaged = "self-managed"
  }

  @Option(
    help: """
      Where the serving certificate comes from: files (in --certDir) or self-managed (issued by \
      the webhook and stored in a Secret) (default: files).
      """)
  var certificateMode: String?

  @Option(
    name: .customLong("certDir"),
    help: """
      The directory with tls.crt and tls.key, which are reloaded when they change (default: \
      /var/k8s-webhook-server/serving-certs).
      """,
    completion: .directory)
  var certDir: String?

  @Option(help: "The lifetime of a self-managed serving certificate (default: 2160h).")
  var certificateLifetime: String?

  @Option(help: "The lifetime of a self-managed CA (default: 87600h).")
  var caLifetime: String?

  func resolve(_ reader: inout OptionReader) -> CertificateSource {
    let day = Duration.seconds(86_400)
    let mode = reader.choice("certificate-mode", flag: certificateMode, default: Mode.files)
    let directory = reader.string(
      "certDir", flag: certDir, default: "/var/k8s-webhook-server/serving-certs")
    let leaf = reader.duration(
      "certificate-lifetime", flag: certificateLifetime, default: day * 90,
      in: .seconds(15)...(day * 365))
    let authority = reader.duration(
      "ca-lifetime", flag: caLifetime, default: day * 3650, in: .seconds(150)...(day * 36_500))
    if authority < leaf * 10 {
      reader.reject(
        "ca-lifetime", value: "\(authority.components.seconds)s",
        allowed: "at least ten times --certificate-lifetime")
    }
    return mode == .files
      ? .files(directory: directory)
      : .selfManaged(authorityLifetime: authority, leafLifetime: leaf)
  }
}

/// The resolved `CertificateOptions`.
enum CertificateSource: Sendable, Equatable {
  case files(directory: String)
  case selfManaged(authorityLifetime: Duration, leafLifetime: Duration)

  /// Returns the certificates and the service that keeps them up to date.
  func makeCertificates(
    cluster: ClusterConfiguration, identity: HookIdentity, telemetry: TracedTelemetry
  ) throws(FatalError) -> (ServingCertificates, any Service) {
    let (metrics, logger) = (telemetry.registry, telemetry.logger)
    switch self {
    case .files(let directory):
      let certificates = try ServingCertificates(
        directory: directory, metrics: metrics, logger: logger)
      return (certificates, certificates)
    case .selfManaged(let authorityLifetime, let leafLifetime):
      guard let access = cluster.access else {
        throw FatalError(
          "--certificate-mode self-managed needs the API server: "
            + (cluster.accessError ?? "mount a service account's token or set --kubeconfig"),
          code: .certificates)
      }
      let client = KubernetesClient(
        access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
        readFile: ClusterConfiguration.readFile)
      let (service, namespace) = (cluster.serviceName, cluster.namespace)
      let certificates = ServingCertificates(metrics: metrics, logger: logger)
      let controller = CertificateController(
        resources: CertificateResources(
          client: client, namespace: namespace, secret: "\(service)-certificates",
          configuration: service),
        policy: CertificatePolicy(
          service: service, namespace: namespace,
          authorityLifetime: authorityLifetime / .seconds(1),
          leafLifetime: leafLifetime / .seconds(1)),
        annotation: "\(identity.domain)/rotate", certificates: certificates, logger: logger)
      return (certificates, controller)
    }
  }
}
