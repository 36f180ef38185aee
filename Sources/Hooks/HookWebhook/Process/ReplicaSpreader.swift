import Core
import Kubernetes
import Logging
import Metrics
import ServiceKit
import ServiceLifecycle

/// Reports whether the replicas of the webhook share a node, and acts on ``ReplicaSpread``.
///
/// A move is a rolling update. So each new replica is ready before an old one stops, and one that finds no room
/// waits beside them.
struct ReplicaSpreader: Service {
  private static let interval = Duration.seconds(10)

  let client: KubernetesClient
  /// The caller runs it.
  let nodes: Informer<KubernetesNode>
  /// The name and the namespace of this webhook Pod.
  let replica: String
  let namespace: String
  /// Only a holder's need for a witness justifies a move.
  let isWitness: Bool
  let time: any TimeSource
  let logger: Logger
  private let blocksDrain = Observed(false)

  /// A PodDisruptionBudget allows the eviction of a Pod that is not ready.
  var healthCheck: HealthCheck {
    HealthCheck("drain") {
      blocksDrain.current ? .unhealthy("the only node for the webhook is being drained") : .healthy
    }
  }

  func run() async throws {
    let gauge = Gauge(label: "webhook_replicas_share_node")
    gauge.record(0)
    await cancelWhenGracefulShutdown {
      var spread = ReplicaSpread(replica: replica)
      // The first decision must see the nodes as the scheduler did.
      while !nodes.isSynced, (try? await time.sleep(for: .milliseconds(200))) != nil {}
      repeat {
        do throws(KubernetesError) {
          let replicas = try await client.replicas(ofPod: replica, in: namespace)
          let moving = spread.decide(replicas, nodes: nodes.objects())
          gauge.record(spread.sharesNode ? 1 : 0)
          blocksDrain.update { [spread] in $0 = spread.blocksDrain }
          guard isWitness, let moving else { continue }
          try await client.restartDeployment(of: moving, unixSeconds: time.unixSeconds)
          spread.didRestart()
          logger.notice("restarted the replicas to spread them")
        } catch {
          logger.info("the replicas could not be spread", metadata: ["reason": "\(error)"])
        }
      } while (try? await time.sleep(for: Self.interval)) != nil
    }
  }
}
