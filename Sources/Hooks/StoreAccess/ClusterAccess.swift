import Core
package import Kubernetes
package import NIOCore
import NIOPosix
package import ServiceKit

/// How a process reaches the Kubernetes API server, or why it cannot.
package struct ClusterAccess: Sendable {
  /// The namespace of the webhook's Service, Secret and Leases.
  package let namespace: String
  /// `nil` if the process runs without the API server.
  var configuration: KubernetesConfiguration?
  /// Why there is no client, if there is none.
  package var unavailableReason =
    "this process has neither a service account's token nor --kubeconfig"

  /// Reads the small files that a client needs.
  package static let readFile: FileReader = { try SmallFile.read($0, limit: 4 << 20) }

  /// Distinguishes this process and its replicas from the clients of other clusters; `nil` without a
  /// service account.
  package var clientID: String? { configuration?.clientID(readFile: Self.readFile) }
  /// The API server's address, which other clusters may have too.
  package var server: String { configuration?.description ?? "" }

  /// Creates a client with connections of its own; `nil` without access to the API server.
  ///
  /// - Parameter eventLoopGroup: `nil` uses NIO's singleton.
  package func makeClient(
    maximumConnections: Int = 8, eventLoopGroup: (any EventLoopGroup)? = nil
  ) -> KubernetesClient? {
    configuration.map {
      KubernetesClient(
        $0, eventLoopGroup: eventLoopGroup ?? MultiThreadedEventLoopGroup.singleton,
        maximumConnections: maximumConnections, time: EventLoopTime(), readFile: Self.readFile)
    }
  }

  /// The error for an option whose `value` needs the API server when there is no client.
  package func missingAccess(for option: String, value: String) -> UsageError {
    UsageError(
      option, value: value,
      allowed: "\(value) only with access to the API server (\(unavailableReason))")
  }
}
