import Core
import Kubernetes
import Logging
import Metrics
import ServiceLifecycle

/// Reports whether the replicas of the webhook share a node. If they are witnesses, it also evicts those
/// that ``ReplicaSpread`` chooses, so that the scheduler spreads them.
struct ReplicaSpreader: Service {
  private static let interval = Duration.seconds(10)

  let client: KubernetesClient
  /// The caller runs it.
  let nodes: Informer<KubernetesNode>
  /// The name and the namespace of this webhook Pod.
  let replica: String
  let namespace: String
  /// A move can preempt other Pods, which only a holder's need for a witness justifies.
  let isWitness: Bool
  let time: any TimeSource
  let logger: Logger

  func run() async throws {
    let gauge = Gauge(label: "webhook_replicas_share_node")
    gauge.record(0)
    await cancelWhenGracefulShutdown {
      var spread = ReplicaSpread(replica: replica)
      while (try? await time.sleep(for: Self.interval)) != nil {
        do throws(KubernetesError) {
          let replicas = try await client.replicas(ofPod: replica, in: namespace)
          let surplus = spread.decide(replicas, nodes: nodes.objects())
          gauge.record(spread.sharesNode ? 1 : 0)
          guard isWitness, let pod = surplus?.reference else { continue }
          try await client.requestEviction(of: pod)
          spread.didEvict()
          logger.notice("evicted a replica to spread them", metadata: ["pod": "\(pod.name)"])
        } catch {
          logger.info("the replicas could not be spread", metadata: ["reason": "\(error)"])
        }
      }
    }
  }
}
