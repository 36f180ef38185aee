import ArgumentParser
import ClientTLS
import Core
import Kubernetes
import NIOCore
import ServiceKit
import StoreAPI
import StoreAccess

/// The `sidecar` options for reaching the webhook's store API. The webhook writes them.
struct RemoteStoreOptions: ParsableArguments, Sendable {
  @Option(
    "store-address", .hostAndPort, help: "With Leases, the host:port of the webhook's store API.")
  private var address: ListenAddress?

  @Option("store-server-name", .string, help: "With Leases, the name in the webhook's certificate.")
  private var serverName: String?

  @Option("store-ca", .string, help: "With Leases, the webhook's CAs as PEM text.")
  private var authorities: String?

  @Option(
    "store-token-file", .file,
    help: "With Leases, the Pod's service account token for the webhook.")
  private var tokenFile: String?

  @Option(
    "store-state-file", .file,
    help: "With Leases, where to keep the token that the webhook issues, for a restart.")
  private var stateFile: String?

  @Option(
    "api-server-ca-file", .file,
    help: "The API server's CAs, with which a holder reaches its Lease while the webhook is down.")
  private var apiServerAuthorityFile: String?

  /// Creates a client of the API server without credentials; `nil` outside a cluster.
  func makeAPIServerClient(on eventLoopGroup: any EventLoopGroup) -> KubernetesClient? {
    guard let apiServerAuthorityFile,
      var configuration = KubernetesConfiguration(environment: ProcessEnvironment.current)
    else { return nil }
    configuration.authorities = .file(apiServerAuthorityFile)
    return KubernetesClient(
      configuration, eventLoopGroup: eventLoopGroup, readFile: ClusterAccess.readFile)
  }

  /// Creates a client of the store API.
  ///
  /// - Throws: If an option is missing, or `--store-ca` has no certificates.
  func makeClient(on eventLoopGroup: any EventLoopGroup, time: any TimeSource) throws(UsageError)
    -> StoreAPIClient
  {
    guard case .tcp(let host, let port) = address, let serverName, let authorities, let tokenFile
    else {
      throw UsageError(
        "lock-mode", value: "kubernetes",
        allowed: "kubernetes only with --store-address, --store-server-name, --store-ca and "
          + "--store-token-file")
    }
    let settings = ClientTLSSettings(authorities: .bytes(Array(authorities.utf8)))
    guard let tls = try? settings.makeContext() else {
      throw UsageError("store-ca", value: nil, allowed: "certificates in PEM form")
    }
    return StoreAPIClient(
      .init(
        host: host, port: port, serverName: serverName, tls: tls, tokenFile: tokenFile,
        stateFile: stateFile),
      eventLoopGroup: eventLoopGroup, time: time)
  }
}
