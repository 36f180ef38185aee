import ArgumentParser
import Kubernetes
import Logging
import OTLP
import PodContract
import ServiceKit
import ServiceLifecycle
import StoreAccess
import TLS

/// The `webhook` options for its serving certificate.
struct CertificateOptions: ParsableArguments, Sendable {
  enum Mode: String, CaseIterable, Sendable {
    case files
    case selfManaged = "self-managed"
  }

  /// The lifetimes of self-managed certificates, in seconds: 90 days, and ten years for the CA.
  private static let leafLifetime = 90.0 * 86_400
  private static let authorityLifetime = 3650.0 * 86_400

  @Option(
    "certificate-mode", .choice,
    help: """
      Where the serving certificate comes from: files (in --certDir) or self-managed (issued by \
      the webhook and stored in a Secret).
      """)
  var mode = Mode.files

  @Option(
    "certDir", .directory,
    help: """
      The directory with tls.crt and tls.key, which are reloaded when they change. A self-managed \
      certificate is cached there, if it is writable.
      """)
  var directory = "/var/k8s-webhook-server/serving-certs"

  /// Returns the certificates and the service that keeps them up to date.
  ///
  /// - Parameter service: The name of the webhook's Service.
  func makeCertificates(
    service: String, cluster: ClusterAccess, identity: HookIdentity, telemetry: TracedTelemetry
  ) throws(FatalError) -> (ServingCertificates, any Service) {
    let logger = telemetry.logger
    if mode == .files {
      let certificates = try ServingCertificates(
        directory: directory, metrics: telemetry.registry, logger: logger)
      return (certificates, certificates)
    }
    guard let client = cluster.makeClient() else {
      throw FatalError(
        "--certificate-mode self-managed needs the API server: \(cluster.unavailableReason)",
        code: .certificates)
    }
    let certificates = ServingCertificates(metrics: telemetry.registry, logger: logger)
    let controller = CertificateController(
      resources: CertificateResources(
        client: client, namespace: cluster.namespace, secret: "\(service)-certificates",
        configuration: service),
      policy: CertificatePolicy(
        service: service, namespace: cluster.namespace, authorityLifetime: Self.authorityLifetime,
        leafLifetime: Self.leafLifetime),
      annotation: "\(identity.domain)/rotate", certificates: certificates,
      cache: CertificateCache(directory: directory), logger: logger)
    return (certificates, controller)
  }
}
