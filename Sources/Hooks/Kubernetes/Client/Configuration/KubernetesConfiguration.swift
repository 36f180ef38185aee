package import HTTPClient

/// Reads a small file. Its errors are shown to the user unchanged.
package typealias FileReader = @Sendable (_ path: String) throws -> [UInt8]

/// The API server's address, the trust roots to verify it with, and the client's credentials.
package struct KubernetesConfiguration: Sendable, CustomStringConvertible {
  /// Inline data, or a file that is read for each request so that it can be rotated.
  package enum Source: Sendable, Hashable {
    case bytes([UInt8])
    case file(String)

    func read(_ readFile: FileReader, _ name: String) throws(KubernetesError) -> [UInt8] {
      switch self {
      case .bytes(let bytes): return bytes
      case .file(let path):
        do {
          return try readFile(path)
        } catch {
          throw KubernetesError(.configuration, "the \(name) \(path) cannot be read: \(error)")
        }
      }
    }
  }

  package var server: HTTPOrigin
  /// The host to connect to, if it differs from the TLS server name in `server`.
  package var address: String?
  /// The prefix of all API paths, without a trailing slash.
  package var path = ""
  /// The PEM trust roots, or nil for the system's.
  package var authorities: Source?
  /// The bearer token.
  package var token: Source?
  /// The PEM client certificate and key.
  package var certificate: (chain: Source, key: Source)?

  package init(server: HTTPOrigin) { self.server = server }

  package var description: String { "\(server)\(path)" }

  /// Returns an ID that the replicas of a Deployment share, and no client of another cluster has.
  ///
  /// It is the UID of the service account, because the server's address inside most clusters is the
  /// same. With other credentials, it is nil.
  package func clientID(readFile: FileReader) -> String? {
    let bytes = (try? token?.read(readFile, "token")) ?? []
    return ServiceAccountToken(String(decoding: bytes, as: UTF8.self))?.accountUID
  }
}

// MARK: - In-cluster configuration

extension KubernetesConfiguration {
  /// The directory in which the kubelet mounts a Pod's service account credentials.
  package static let serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

  /// Takes the API server's address from a Pod's environment. Returns nil outside a cluster.
  package init?(environment: [String: String]) {
    guard let host = environment["KUBERNETES_SERVICE_HOST"], !host.isEmpty,
      let port = environment["KUBERNETES_SERVICE_PORT"].flatMap({ Int($0) })
    else { return nil }
    self.init(server: HTTPOrigin(usesTLS: true, host: host, port: port))
  }

  /// Returns the in-cluster configuration, with `token` and `ca.crt` from `directory`
  /// (https://kubernetes.io/docs/tasks/run-application/access-api-from-pod).
  ///
  /// - Returns: Nil outside a cluster, or if no service account token is mounted.
  package static func inCluster(
    environment: [String: String], directory: String = serviceAccount, readFile: FileReader
  ) -> KubernetesConfiguration? {
    guard var configuration = KubernetesConfiguration(environment: environment),
      (try? readFile("\(directory)/token")) != nil
    else { return nil }
    configuration.authorities = .file("\(directory)/ca.crt")
    configuration.token = .file("\(directory)/token")
    return configuration
  }
}
