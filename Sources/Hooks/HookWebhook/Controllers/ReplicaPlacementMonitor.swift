import Core
import Kubernetes
import Logging
import Metrics
import ServiceLifecycle

/// Reports whether all replicas of the webhook share a node although they need not, as after a drain.
/// The loss of that node would then delay every failover.
struct ReplicaPlacementMonitor: Service {
  private static let interval = Duration.seconds(60)

  let client: KubernetesClient
  /// The name and the namespace of this webhook Pod.
  let replica: String
  let namespace: String
  let time: any TimeSource
  let logger: Logger

  func run() async throws {
    let gauge = Gauge(label: "webhook_replicas_share_node")
    await cancelWhenGracefulShutdown {
      repeat {
        do throws(KubernetesError) {
          gauge.record(try await client.couldSpreadReplicas(ofPod: replica, in: namespace) ? 1 : 0)
        } catch {
          logger.info("the replicas' nodes could not be read", metadata: ["reason": "\(error)"])
        }
      } while (try? await time.sleep(for: Self.interval)) != nil
    }
  }
}
