package import ArgumentParser
import Kubernetes
import NIOSSL
package import ServiceKit

/// The `webhook` options for the store API, which it serves with `--lock-mode kubernetes`.
package struct StoreAPIOptions: ParsableArguments {
  @Option(help: "With Leases, the port on which sidecars reach the webhook (default: 9444).")
  package var storePort: String?

  @Option(
    help: "With Leases, the host:port that sidecars connect to (default: the Service's ClusterIP).")
  package var storeAddress: String?

  package init() {}

  /// Returns `nil` unless the store is Leases.
  package func resolve(
    _ reader: inout OptionReader, store: StoreConfiguration, cluster: ClusterConfiguration
  ) -> StoreAPIConfiguration? {
    guard store.mode == .kubernetes else { return nil }
    let port = reader.integer("store-port", flag: storePort, default: 9444, in: 1...65535)
    let address = reader.storeAddress(flag: storeAddress)
    return cluster.access.map {
      StoreAPIConfiguration(
        access: $0, namespace: cluster.namespace, serviceName: cluster.serviceName, port: port,
        address: address.map { .tcp(host: $0.host, port: $0.port) })
    }
  }
}

/// The resolved `StoreAPIOptions`.
package struct StoreAPIConfiguration: Sendable {
  let access: KubernetesConfiguration
  let namespace: String
  let serviceName: String
  let port: Int
  /// Replaces the Service's ClusterIP and port.
  let address: ListenAddress?
}

/// The `sidecar` options for reaching the webhook's store API. The webhook writes them.
package struct RemoteStoreOptions: ParsableArguments {
  @Option(help: "With Leases, the host:port of the webhook's store API.")
  package var storeAddress: String?

  @Option(help: "With Leases, the name in the webhook's certificate.")
  package var storeServerName: String?

  @Option(name: .customLong("store-ca"), help: "With Leases, the webhook's CAs as PEM text.")
  package var storeCA: String?

  @Option(
    help: "With Leases, the Pod's service account token for the webhook.", completion: .file())
  package var storeTokenFile: String?

  package init() {}

  /// Returns `nil` after recording an error.
  func resolve(_ reader: inout OptionReader) -> StoreAPIClient.Settings? {
    guard reader.string("store-address", flag: storeAddress) != nil,
      let serverName = reader.string("store-server-name", flag: storeServerName),
      let authorities = reader.string("store-ca", flag: storeCA),
      let tokenFile = reader.string("store-token-file", flag: storeTokenFile)
    else {
      reader.reject(
        "lock-mode", value: "kubernetes",
        allowed: "kubernetes only with --store-address, --store-server-name, --store-ca and "
          + "--store-token-file")
      return nil
    }
    guard let (host, port) = reader.storeAddress(flag: storeAddress) else { return nil }
    guard let tls = try? Self.context(trusting: authorities) else {
      reader.reject("store-ca", value: nil, allowed: "certificates in PEM form")
      return nil
    }
    return .init(host: host, port: port, serverName: serverName, tls: tls, tokenFile: tokenFile)
  }

  private static func context(trusting pem: String) throws -> NIOSSLContext {
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.minimumTLSVersion = .tlsv12
    tls.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(Array(pem.utf8)))
    return try NIOSSLContext(configuration: tls)
  }
}

extension OptionReader {
  fileprivate mutating func storeAddress(flag: String?) -> (host: String, port: Int)? {
    value("store-address", flag: flag, allowed: "host:port or [::1]:port") {
      guard case .tcp(let host, let port) = ListenAddress($0), !host.isEmpty, port > 0
      else { return nil }
      return (host, port)
    }
  }
}
