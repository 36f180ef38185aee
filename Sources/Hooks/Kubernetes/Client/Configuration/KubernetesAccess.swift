package import HTTPClient

/// Reads a file that is known to be small; its errors are shown to people as they are.
package typealias FileReader = @Sendable (_ path: String) throws -> [UInt8]

/// Where the API server is, whom it is believed, and as whom it is asked.
package struct KubernetesAccess: Sendable, CustomStringConvertible {
  /// Something that is there, or in a file that is read again for each request: others replace it.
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
  /// Where to connect in place of the server's name.
  package var address: String?
  /// In front of the paths of the API, without a slash at its end.
  package var path = ""
  /// PEM; nil: the system's.
  package var authorities: Source?
  package var token: Source?
  /// PEM, of a client that shows one.
  package var certificate: (chain: Source, key: Source)?

  package init(server: HTTPOrigin) { self.server = server }

  package var description: String { "\(server)\(path)" }
}

// MARK: - Inside a cluster

extension KubernetesAccess {
  /// Where the kubelet puts what a Pod's service account needs.
  package static let serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

  /// What a Pod knows of its cluster
  /// (https://kubernetes.io/docs/tasks/run-application/access-api-from-pod).
  ///
  /// - Parameter directory: holds `token` and `ca.crt`.
  /// - Returns: nil if this process is in no cluster, or is not to know it.
  package static func inCluster(
    environment: [String: String], directory: String = serviceAccount, readFile: FileReader
  ) -> KubernetesAccess? {
    guard let host = environment["KUBERNETES_SERVICE_HOST"], !host.isEmpty,
      let port = environment["KUBERNETES_SERVICE_PORT"].flatMap({ Int($0) }),
      (try? readFile("\(directory)/token")) != nil
    else { return nil }
    var access = KubernetesAccess(server: HTTPOrigin(usesTLS: true, host: host, port: port))
    access.authorities = .file("\(directory)/ca.crt")
    access.token = .file("\(directory)/token")
    return access
  }
}
